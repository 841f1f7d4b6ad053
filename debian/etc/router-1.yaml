# Options of flotilla-router@1.service: those of `flotilla router --help`, without the dashes.
# The unit names the directories.
listen: 127.0.0.1:7000
http-listen: 127.0.0.1:8000
placement: 127.0.0.1:7001
