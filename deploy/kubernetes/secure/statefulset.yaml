apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ottla
  annotations:
    # The component `outside` cannot be applied without this.
    outside-needs-secure: satisfied
spec:
  template:
    spec:
      containers:
        - name: ottla
          env:
            # What a patch names comes first, and a variable can be used only after its own line.
            - name: POD_NAME
            - name: POD_NAMESPACE
            - name: OTTLA_NODE_ID
            - name: OTTLA_SSL_KEYSTORE_LOCATION
              value: /certificates/node-$(OTTLA_NODE_ID).pem
            - name: OTTLA_SSL_TRUSTSTORE_LOCATION
              value: /certificates/ca.pem
            - name: OTTLA_SSL_CRL_LOCATION
              value: /certificates/crl.pem
            - name: OTTLA_NODE_SECURITY_PROTOCOL
              value: SSL
            - name: OTTLA_GRPC_SECURITY_PROTOCOL
              value: SSL
            - name: OTTLA_HTTP_SECURITY_PROTOCOL
              value: SSL
            - name: OTTLA_LISTENER_SECURITY_PROTOCOL_MAP
              value: INTERNAL:SASL_SSL,OUTSIDE:SASL_SSL
            - name: OTTLA_SASL_INITIAL_USERS_FILE
              value: /admin/initial-users
            - name: OTTLA_AUTHORIZER_CLASS_NAME
              value: acl
            - name: OTTLA_SUPER_USERS
              value: User:admin
            # Commands in the container are the user admin: kubectl exec ottla-0 -- ottla topic list
            - name: OTTLA_TLS_CA
              value: /certificates/ca.pem
            - name: OTTLA_USER
              value: admin
            - name: OTTLA_PASSWORD_FILE
              value: /admin/password
          livenessProbe:
            httpGet:
              scheme: HTTPS
          readinessProbe:
            httpGet:
              scheme: HTTPS
          volumeMounts:
            - name: certificates
              mountPath: /certificates
              readOnly: true
            - name: admin
              mountPath: /admin
              readOnly: true
      volumes:
        - name: certificates
          secret:
            secretName: ottla-certificates
            defaultMode: 0440
        - name: admin
          secret:
            secretName: ottla-admin
            defaultMode: 0440
