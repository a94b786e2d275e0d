module callbacks

go 1.25.0

require (
	github.com/gofiber/fiber/v3 v3.0.0
	google.golang.org/grpc v1.0.0
)

replace (
	github.com/gofiber/fiber/v3 => ./fiber
	google.golang.org/grpc => ./grpc
)
