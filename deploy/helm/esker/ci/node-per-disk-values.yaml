nodes: 3
storage:
  disks: 4
  nodePerDisk: true
settings:
  erasure: 4+2
