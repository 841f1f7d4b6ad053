# Options of flotilla-node@1.service: those of `flotilla node --help`, without the dashes.
# The unit names the directories.
listen: 127.0.0.1:7101
http-listen: 127.0.0.1:8101
placement: 127.0.0.1:7001

# For other machines to reach it:
#listen: 0.0.0.0:7101
#advertise: db1.example:7101
# For clients that were given another address to send to it directly:
#advertise-client: db1.example:7101
