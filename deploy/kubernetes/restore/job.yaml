apiVersion: batch/v1
kind: Job
metadata:
  name: ottla-restore
  # Not the nodes' label, or their services would send clients here.
  labels: &labels
    app.kubernetes.io/name: ottla-restore
spec:
  # Each attempt continues where the previous one stopped.
  backoffLimit: 4
  template:
    metadata:
      labels: *labels
    spec:
      restartPolicy: Never
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: restore
          image: ottla
          imagePullPolicy: IfNotPresent
          args:
            - restore
            - --from=$(RESTORE_FROM)
            - --remote-storage-url=$(OTTLA_REMOTE_STORAGE_URL)
          envFrom:
            # RESTORE_FROM, the URL of the backup.
            - configMapRef:
                name: ottla-restore
            # OTTLA_REMOTE_STORAGE_URL, the new cluster's own prefix, and the keys for both.
            - secretRef:
                name: ottla-backup
          # As ottla-0 has them.
          env:
            - name: OTTLA_NODE_ID
              value: "0"
            - name: OTTLA_CONTROLLER_QUORUM_VOTERS
              value: 0@ottla-0.ottla:9095,1@ottla-1.ottla:9095,2@ottla-2.ottla:9095
            - name: OTTLA_NODE_LISTENERS
              value: 0.0.0.0:9095
            - name: OTTLA_NODE_ADVERTISED_LISTENERS
              value: ottla-0.ottla:9095
          resources:
            requests:
              cpu: 250m
              memory: 1Gi
            limits:
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /data
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: data-ottla-0
        - name: tmp
          emptyDir: {}
