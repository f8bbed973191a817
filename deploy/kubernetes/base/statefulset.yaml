apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ottla
  labels: &labels
    app.kubernetes.io/name: ottla
spec:
  serviceName: ottla
  replicas: 3
  # A cluster is founded once all of its controllers reach each other, so none may wait until the one before is ready. Updates still go pod by pod.
  podManagementPolicy: Parallel
  selector:
    matchLabels: *labels
  template:
    metadata:
      labels: *labels
    spec:
      # Above shutdown.timeout.ms, which is 30 s.
      terminationGracePeriodSeconds: 45
      # Otherwise the node would be process 1, which gets no SIGTERM before it has a handler for it.
      shareProcessNamespace: true
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        # The disk belongs to root when it is new.
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          # Preferred, not required: a cluster of one machine gets three nodes too.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: *labels
            - weight: 50
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: *labels
      containers:
        - name: ottla
          image: ottla
          imagePullPolicy: IfNotPresent
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            # The number at the end of the pod's name; Kubernetes has this label from 1.28 on.
            - name: OTTLA_NODE_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            # Pods have this label from Kubernetes 1.35 on. Without it the node has no rack.
            - name: OTTLA_BROKER_RACK
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            # The controllers, which found the cluster. Further pods join it as brokers.
            - name: OTTLA_CONTROLLER_QUORUM_VOTERS
              value: 0@ottla-0.ottla:9095,1@ottla-1.ottla:9095,2@ottla-2.ottla:9095
            - name: OTTLA_NODE_LISTENERS
              value: 0.0.0.0:9095
            - name: OTTLA_NODE_ADVERTISED_LISTENERS
              value: $(POD_NAME).ottla:9095
            - name: OTTLA_LISTENERS
              value: INTERNAL://0.0.0.0:9092
            - name: OTTLA_LISTENER_SECURITY_PROTOCOL_MAP
              value: INTERNAL:PLAINTEXT
            # With the namespace, because clients may be in another one.
            - name: OTTLA_ADVERTISED_LISTENERS
              value: INTERNAL://$(POD_NAME).ottla.$(POD_NAMESPACE).svc:9092
            - name: OTTLA_GRPC_ADVERTISED_LISTENERS
              value: $(POD_NAME).ottla.$(POD_NAMESPACE).svc:9093
          # A continuous backup (docs/operations/kubernetes.md#backup): OTTLA_REMOTE_STORAGE_URL and the AWS_ variables.
          envFrom:
            - secretRef:
                name: ottla-backup
                optional: true
          ports:
            - name: kafka
              containerPort: 9092
            - name: grpc
              containerPort: 9093
            - name: http
              containerPort: 9094
            - name: node
              containerPort: 9095
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          # 200 once the replicas of this node are in sync: an update waits for that before it restarts the next pod.
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 3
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
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
