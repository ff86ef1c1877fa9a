podAnnotations:
  team: storage
apply:
  secrets: [app-keys]
  file: |
    [buckets.photos]
    versioning = true
    [users.app]
    access = { photos = "read-write" }
    keys.app-key.secret = { env = "APP_SECRET" }
