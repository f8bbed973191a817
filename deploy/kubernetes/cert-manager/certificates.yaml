# An authority for this cluster alone, because every certificate that it signs is accepted as that of a node or a client.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: ottla-begin
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: ottla-authority
spec:
  isCA: true
  commonName: Authority of Ottla
  secretName: ottla-authority
  duration: 87600h
  privateKey:
    algorithm: ECDSA
    size: 256
  issuerRef:
    name: ottla-begin
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: ottla
spec:
  ca:
    secretName: ottla-authority
---
# One certificate for all nodes. A further node needs its URI and its name here before it starts.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: ottla-nodes
spec:
  secretName: ottla-nodes
  duration: 2160h
  # Nodes warn of this certificate in the last quarter of its duration.
  renewBefore: 1080h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  issuerRef:
    name: ottla
  usages:
    - digital signature
    - server auth
    - client auth
  uris:
    - urn:ottla:node:0
    - urn:ottla:node:1
    - urn:ottla:node:2
  dnsNames:
    - ottla-0.ottla
    - ottla-1.ottla
    - ottla-2.ottla
    - "*.ottla.ottla.svc"
    - ottla-bootstrap
    - ottla-bootstrap.ottla
    - ottla-bootstrap.ottla.svc
    - localhost
