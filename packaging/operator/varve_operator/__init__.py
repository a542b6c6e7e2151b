"""A Kubernetes operator that scales one varve cluster and manages its topics."""
