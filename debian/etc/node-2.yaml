# Options of flotilla-node@2.service: those of `flotilla node --help`, without the dashes.
# The unit names the directories.
listen: 127.0.0.1:7102
http-listen: 127.0.0.1:8102
placement: 127.0.0.1:7001

# For other machines to reach it:
#listen: 0.0.0.0:7102
#advertise: db2.example:7102
# For clients that were given another address to send to it directly:
#advertise-client: db2.example:7102
