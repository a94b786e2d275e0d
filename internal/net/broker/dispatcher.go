package broker

import (
	"reflect"
	"runtime"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
)

// Each time that nats-server opens its store, it subscribes a dispatcher to the requests of
// JetStream's API, and it never removes one. After n reopenings it would carry out each request
// n+1 times, and the old dispatchers would read the queues of requests while the server replaces
// them. No exported function ends that subscription, so it is found through private fields.
//
// With a version of NATS that has other fields, nothing is changed, and
// TestServer_RevivedHandlesRequestsOnce fails.
const apiSubjects = "$JS.API.>"

// removeDispatcher ends the server's own subscription to the API. Until the store is opened again,
// requests have no responder, or the other servers of the cluster answer them.
func removeDispatcher(s *server.Server) {
	account := privateOf(reflect.ValueOf(s.SystemAccount()))
	var list *server.Sublist
	account.read(func() {
		if field := fieldOf[*server.Sublist](account, "sl"); field != nil {
			list = *field
		}
	})
	if list == nil {
		return
	}

	matches := privateOf(reflect.ValueOf(list.Match(apiSubjects))).field("psubs")
	remove := reflect.ValueOf(list.Remove)
	if matches.Kind() != reflect.Slice || matches.Type().Elem() != remove.Type().In(0) {
		return
	}
	for _, subscription := range matches.Seq2() {
		if isDispatcher(privateOf(subscription)) {
			remove.Call([]reflect.Value{subscription})
		}
	}
}

// isDispatcher reports whether a subscription is this server's to the API. Those of the other
// servers of a cluster have no callback.
func isDispatcher(subscription private) bool {
	subject, callback := fieldOf[[]byte](subscription, "subject"), subscription.field("icb")
	return subject != nil && string(*subject) == apiSubjects && callback.Kind() == reflect.Func && !callback.IsNil()
}

// syncWithDispatcher orders all that a removed dispatcher has done before what the caller does
// next. A dispatcher ends by locking one of the queues.
func syncWithDispatcher(s *server.Server) {
	passLock := func(field string) {
		queue := privateOf(privateOf(reflect.ValueOf(s)).field(field))
		if mu := fieldOf[sync.Mutex](queue, "Mutex"); mu != nil {
			mu.Lock()
			defer mu.Unlock()
		}
	}
	passLock("jsAPIRoutedReqs")
	passLock("jsAPIRoutedInfoReqs")
}

// maxWorkers is how many workers NATS starts at most for the requests that a dispatcher queues.
const maxWorkers = 16

// endWorkers ends the workers of a removed dispatcher. Each opening of the store starts new ones
// on new queues, and the old ones would wait on theirs until the server stops. A worker calls the
// callback of a request, so each gets a request whose callback ends the goroutine.
func endWorkers(s *server.Server) {
	queue := privateOf(privateOf(reflect.ValueOf(s)).field("jsAPIRoutedReqs"))
	mu, wakeup, requests := fieldOf[sync.Mutex](queue, "Mutex"), fieldOf[chan struct{}](queue, "ch"), queue.field("elts")
	if mu == nil || wakeup == nil || requests.Kind() != reflect.Slice || requests.Type().Elem().Kind() != reflect.Pointer {
		return
	}

	request := reflect.New(requests.Type().Elem().Elem())
	subscription := privateOf(request).field("jsub")
	if subscription.Kind() != reflect.Pointer {
		return
	}
	subscription.Set(reflect.New(subscription.Type().Elem()))
	callback := privateOf(subscription).field("icb")
	if callback.Kind() != reflect.Func {
		return
	}
	callback.Set(reflect.MakeFunc(callback.Type(), func([]reflect.Value) []reflect.Value {
		runtime.Goexit()
		return nil
	}))

	mu.Lock()
	defer mu.Unlock()
	for range maxWorkers {
		requests.Set(reflect.Append(requests, request))
	}
	select {
	case *wakeup <- struct{}{}: // each worker wakes the next
	default:
	}
}
