# Options of flotilla-placement@1.service: those of `flotilla placement --help`, without the dashes.
# The unit names the directories.
listen: 127.0.0.1:7001
http-listen: 127.0.0.1:8001

# These count at the first start only. The cluster is born when so many nodes are alive.
replication-factor: 3

# For other machines to reach it:
#listen: 0.0.0.0:7001
#advertise: db1.example:7001

# A second and a third member join the first:
#join: db1.example:7001
