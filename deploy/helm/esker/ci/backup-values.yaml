tls:
  secret: esker-tls
backup:
  schedule: "30 2 * * *"
  timeZone: Europe/Berlin
  keep: 14
  secret: esker-backup
  bucket: s3://backups/esker
  endpoint: https://s3.example.net
  region: eu-west-1
  env:
    - {name: ESKER_BACKUP_CA_FILE, value: /etc/private-ca/ca.crt}
extraVolumes:
  - name: private-ca
    configMap: {name: private-ca}
extraVolumeMounts:
  - {name: private-ca, mountPath: /etc/private-ca, readOnly: true}
