module example.org/flotilla

go 1.19

// Older versions of gRPC have known vulnerabilities. A build with Debian 12's older packages does
// not read this file: see README.md.
require (
	github.com/golang/protobuf v1.5.4
	google.golang.org/grpc v1.83.2
)
