# Vault wraps the keys, and the pods log in with their service account.
keyRing:
  secret: esker-key-ring
keyService:
  url: https://vault.example:8200
  caSecret: vault-ca
settings:
  key_lease: 4h
