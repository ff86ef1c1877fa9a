nodes: 3
tls:
  secret: esker-tls
service:
  port: 443
keyRing:
  secret: esker-key-ring
