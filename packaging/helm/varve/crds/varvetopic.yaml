apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: varvetopics.varve.dev
spec:
  group: varve.dev
  scope: Namespaced
  names: {kind: VarveTopic, plural: varvetopics, singular: varvetopic}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - {name: Cluster, type: string, jsonPath: .spec.cluster}
        - {name: Partitions, type: integer, jsonPath: .spec.partitions}
        - {name: Ready, type: string, jsonPath: ".status.conditions[0].status"}
        - {name: Reason, type: string, jsonPath: ".status.conditions[0].reason"}
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              required: [cluster]
              properties:
                cluster:
                  type: string
                  description: The name of a VarveCluster in this namespace.
                topicName:
                  type: string
                  description: By default the name of this resource. It cannot be changed.
                partitions:
                  type: integer
                  description: It can only grow. If absent, an existing topic keeps its count.
                replicas:
                  type: integer
                  description: The replication factor. If absent, an existing topic keeps its own.
                config:
                  type: object
                  additionalProperties: {x-kubernetes-preserve-unknown-fields: true}  # also true, 0.5
                  description: Topic settings, such as retention.ms or write.quorum.
                deletionPolicy:
                  type: string
                  enum: [Retain, Delete]
                  default: Retain
                  description: Whether deleting this resource deletes the topic and its records.
            status:
              type: object
              properties:
                topic:
                  type: string
                  description: CLUSTER/TOPIC, once this resource manages it.
                appliedGeneration: {type: integer}
                configKeys: {type: array, items: {type: string}}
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
