// Package stats stands for that of the framework.
package stats

import "context"

type (
	ConnTagInfo struct{}
	ConnStats   interface{}
	ConnBegin   struct{}
	ConnEnd     struct{}
)

type Handler interface {
	TagConn(context.Context, *ConnTagInfo) context.Context
	HandleConn(context.Context, ConnStats)
}
