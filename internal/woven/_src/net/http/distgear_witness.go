package http

import "internal/distgear/witness"

func init() { witness.DefaultRouter = DefaultServeMux }
