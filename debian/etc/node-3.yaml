# Options of flotilla-node@3.service: those of `flotilla node --help`, without the dashes.
# The unit names the directories.
listen: 127.0.0.1:7103
http-listen: 127.0.0.1:8103
placement: 127.0.0.1:7001

# For other machines to reach it:
#listen: 0.0.0.0:7103
#advertise: db3.example:7103
# For clients that were given another address to send to it directly:
#advertise-client: db3.example:7103
