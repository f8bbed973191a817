# The claim that the StatefulSet would create for ottla-0. It uses an existing one of this name.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-ottla-0
  labels:
    app.kubernetes.io/name: ottla
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 10Gi
