package broker

import (
	"reflect"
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
