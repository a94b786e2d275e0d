// Package gateway serves a node of DistGear over HTTP: it raises events, follows and
// operates runs, tasks and schedules, and shows the cluster.
//
//	n, err := distgear.Join(ctx, distgear.Config{})
//	…
//	err = gateway.Serve(ctx, n, "", gateway.Config{}) // on 127.0.0.1:8422 until ctx ends
//
//	curl localhost:8422/v1/events/deploy -d '{"name":"data"}'         # the result
//	curl localhost:8422/v1/events/deploy?async -d '{"name":"data"}'   # 202 {"run":"…"}
//	curl localhost:8422/v1/runs/ID/events                             # server-sent events
//
// [New] returns the gateway as an http.Handler, for a server of your own. Any node may have a
// gateway, or several.
//
// docs/reference/http.md lists the routes and errors. GET /v1/openapi.json describes every path and
// shape.
//
// # Guarantees
//
// Every request gets a response: a result, status 202 with the ID of a run, or a
// problem document whose outcome says what is known: "never ran", "failed" or "unknown".
// The gateway never repeats a request. A caller that repeats one after "unknown" should
// use the same ID.
//
// A client that disconnects does not cancel its run. After a 202 response, the run can
// be looked up immediately. Until an event that is not durable has begun, only the gateway
// that accepted it knows its run, and the run cannot be cancelled.
//
// # Security
//
// Without a token, only programs on the same machine are served: Listen refuses addresses
// beyond loopback, and requests that a proxy forwarded or that a foreign web page sent are
// refused with 403. A proxy that adds none of the usual headers cannot be recognized, so
// a gateway behind a proxy needs a token.
//
// Beyond loopback, set Config.TLS, or mount the handler from [New] in a server with TLS.
// Config.Rights gives clients names, rights and limits; see docs/operating/security.md.
package gateway
