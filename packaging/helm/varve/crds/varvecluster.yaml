apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: varveclusters.varve.dev
spec:
  group: varve.dev
  scope: Namespaced
  names: {kind: VarveCluster, plural: varveclusters, singular: varvecluster}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
        scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas}
      additionalPrinterColumns:
        - {name: Wanted, type: integer, jsonPath: .spec.replicas}
        - {name: Pods, type: integer, jsonPath: .status.replicas}
        - {name: Ready, type: string, jsonPath: ".status.conditions[0].status"}
        - {name: Reason, type: string, jsonPath: ".status.conditions[0].reason"}
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              description: The size of the StatefulSet that has this resource's name.
              required: [replicas]
              properties:
                replicas:
                  type: integer
                  description: The number of nodes, from 3 to 100.
                rebalance:
                  type: boolean
                  default: true
                  description: Move replicas to nodes that were added.
            status:
              type: object
              properties:
                replicas: {type: integer}
                balancedReplicas:
                  type: integer
                  description: The number of nodes at the last rebalance; 0 if one is due.
                conditions:
                  type: array
                  items:
                    type: object
                    properties:
                      type: {type: string}
                      status: {type: string}
                      reason: {type: string}
                      message: {type: string}
                      observedGeneration: {type: integer}
                      lastTransitionTime: {type: string, format: date-time}
