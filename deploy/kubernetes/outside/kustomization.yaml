# Lets clients outside of Kubernetes in, through a load balancer for each node. Add it to your own kustomization, and write your domain in place of ottla.example:
# docs/operations/kubernetes.md
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - services.yaml
patches:
  # The load balancers would open a cluster without logins to the internet. So this fails unless your resources are `secure` or `cert-manager`.
  - target:
      kind: StatefulSet
      name: ottla
    patch: |
      - op: test
        path: /metadata/annotations/outside-needs-secure
        value: satisfied
  - path: statefulset.yaml
  # Changes something only in the cluster with cert-manager.
  - target:
      kind: Certificate
      name: ottla-nodes
    patch: |
      - op: add
        path: /spec/dnsNames/-
        value: "*.ottla.example"
