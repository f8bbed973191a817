# Restores a backup onto the volume of node 0, before the nodes start: docs/operations/restore-containers.md has the steps.
# Afterwards delete only the job. `kubectl delete -k` would delete the restored volume too.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - claim.yaml
  - job.yaml
