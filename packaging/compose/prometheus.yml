global:
  scrape_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: varve
    static_configs:
      - targets: ["varve1:8080", "varve2:8080", "varve3:8080"]
