module corpus

go 1.25.0

require (
	go.yaml.in/yaml/v4 v4.0.0
	golang.org/x/sync v0.22.0
)
