# Settings of this Pawl node. "pawl server --help" describes all settings.
# Put variables, such as S3 credentials, in /etc/pawl/pawl.env with mode 0600.

data: /var/lib/pawl

# The keys enable TLS, access control and encryption at rest. The node does not start without them.
# Create them once for the cluster, copy them to every node, and keep another copy in a safe place:
#   pawl init /etc/pawl/keys && chown -R pawl:pawl /etc/pawl/keys
keys: /etc/pawl/keys

# In a cluster of several machines, use this machine's address.
listen: 127.0.0.1:8080
peer_listen: 127.0.0.1:7401

# The number of nodes that bootstrap a new cluster: 1, 3 or 5. For 3 or 5, also list the peer address of every node.
#expect: 3
#join: 10.0.0.1:7401,10.0.0.2:7401,10.0.0.3:7401

# Continuous backups. For a directory instead of S3, add ReadWritePaths= with "systemctl edit pawl".
#backup: s3://BUCKET/PREFIX

# An address that serves only /metrics, without TLS or credentials.
#metrics_listen: 127.0.0.1:9090
