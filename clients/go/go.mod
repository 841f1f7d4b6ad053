module example.org/flotilla

go 1.19

// These minimums are Debian 12's. A program should require current versions: see README.md.
require (
	github.com/golang/protobuf v1.3.5
	google.golang.org/grpc v1.33.3
)
