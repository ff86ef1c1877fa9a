ingress:
  s3:
    host: s3.example.com
    className: nginx
    annotations:
      nginx.ingress.kubernetes.io/proxy-body-size: "0"
      nginx.ingress.kubernetes.io/proxy-request-buffering: "off"
    tlsSecret: s3-example-com
  console:
    host: console.example.com
    className: nginx
    annotations:
      nginx.ingress.kubernetes.io/proxy-body-size: "0"
    tlsSecret: console-example-com
settings:
  trusted_proxies: [10.244.0.0/16]
  metrics_address: 0.0.0.0:9002
