nodes: 3
storage:
  disks: 2
  nodePerDisk: true
  size: 16Ti
  className: local-hdd
  index:
    disks: 2
    size: 200Gi
    className: local-ssd
