// Package fiber stands for the framework.
package fiber

import (
	"net"
	"sync"
)

type App struct {
	listener net.Listener
	State    State
}

type State struct{ values sync.Map }

func (s *State) Set(key string, value any) { s.values.Store(key, value) }
