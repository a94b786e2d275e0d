module wrappers

go 1.25.0

require (
	example.com/frames v1.0.0
	google.golang.org/grpc v1.0.0
)

replace (
	example.com/frames => ./frames
	google.golang.org/grpc => ./grpc
)
