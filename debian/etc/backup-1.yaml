# Options of flotilla-backup@1.service: those of `flotilla backup run --help`, without the dashes.
placement: 127.0.0.1:7001
# A backup on the cluster's own disk is lost with it. Mount other storage here, or use S3.
to: /var/lib/flotilla/backup-1
# to: s3://BUCKET/PATH
# s3-endpoint: https://s3.example.com
# s3-credentials-file: /etc/flotilla/certs/backup-1/s3-credentials
# key-file: /etc/flotilla/certs/backup-1/backup.key
