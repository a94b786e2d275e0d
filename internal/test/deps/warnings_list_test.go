package deps

// A harmlessWarning is one warning of the library, by its package and the beginning of its message.
type harmlessWarning struct{ pkg, message, why string }

// Reasons that several warnings share.
const (
	asksAgain    = "the node asks again; until the hub responds its lease runs out, and it then refuses and cancels work"
	reconnects   = "the node keeps trying; meanwhile operations wait, or fail as never run or unknown"
	dropsCommand = "a caller that gets no report asks for it, and learns that its command never ran or has an unknown outcome; Send promises no delivery"
	onlyForHubs  = "only a hub with peers uses the setting, and the data is at the hub that this process is told to use"
)

var harmlessWarnings = []harmlessWarning{
	{".", "w", "Join logs the warnings of package settings, which have their own rows"},
	{".", "the hub does not know of new handlers yet", "the node sends them again until the hub has them; until then, work for them waits or fails as never run"},
	{".", "an event of the hub is durable", "only a changed program that a rights file admits could forge such a run, and the library itself refuses to raise it"},
	{".", "left without releasing what the program holds", "the holder's channel Lost was closed first, and the next holder gets a higher fencing token"},

	{"executor", "tasks wait, and no worker offers their action", "the tasks stay in their queue, and Leave reports those that it drops"},

	{"internal/config/settings", "the variable %s is not read", "Fill returns an error instead if the setting would decide where data is or who can read it"},
	{"internal/config/settings", "%s is not read: rename it", "Fill returns an error instead if the file has such a setting"},
	{"internal/config/settings", "DISTGEAR_HUB and DISTGEAR_SERVE are not used", "the node is where its program says, and durable work is stored there or refused"},
	{"internal/config/settings", "%s lists %q, which is treated as the name", "a directory that is not listed refers to home's files, which is right and only slower"},
	{"internal/config/settings", "common lists %s, which is inside", "the directory is local, as the other setting asks"},
	{"internal/config/settings", "MemoryBudget has no effect", "the hub keeps everything, and refuses changes near its memory limit"},
	{"internal/config/settings", "TLSOptional has no effect", "the setting could only admit more connections without TLS"},
	{"internal/config/settings", "Credentials have no effect", "the hub has TLS or listens only on loopback; otherwise CheckPlacement returns an error"},
	{"internal/config/settings", "Dir holds only what does not fit", "NATS stores the ledger, and Join fails if the directory has work or data of another"},
	{"internal/config/settings", "Route has no effect", onlyForHubs},
	{"internal/config/settings", "Peers has no effect", onlyForHubs},

	{"internal/ledger", "dropped a malformed message from the ledger", "the node does not act on it, and the ledger keeps the task or run"},
	{"internal/ledger", "dropped a malformed message of the ledger", "outputs are numbered, so the session asks for the missing ones or is lost"},
	{"internal/ledger", "the session with the ledger is lost", "each unconfirmed operation returns an unknown outcome, and each holder is notified"},

	{"internal/net/broker", "NATS connection", "messages may have been dropped, which the protocols above detect and repeat; a denial also fails Join"},
	{"internal/net/broker", "no NATS server responds", "the caller waits, and gets an error when its context ends"},
	{"internal/net/broker", "the connection to NATS is down", reconnects},
	{"internal/net/broker", "NATS no longer admits this process", reconnects},

	{"internal/net/membership", "cannot encode a request to the hub", asksAgain},
	{"internal/net/membership", "cannot send to the hub", asksAgain},
	{"internal/net/membership", "cannot read the hub's response to a join", asksAgain},
	{"internal/net/membership", "cannot read the hub's response to a heartbeat", asksAgain},
	{"internal/net/membership", "the hub refused this node, which will ask again", asksAgain},
	{"internal/net/membership", "dropped a malformed broadcast of the view", "the next heartbeat shows that the view is behind, and the node fetches it"},
	{"internal/net/membership", "still waiting to join", "Join waits, and returns this error when its context ends"},

	{"internal/net/transport", "dropped a message that is malformed, or speaks for another node", dropsCommand},
	{"internal/net/transport", "dropped a malformed message", dropsCommand},
	{"internal/net/transport", "dropped an encrypted message", dropsCommand},

	{"internal/node/objects", "goroutines wait for each other's locks", "they only wait, and doctor reports the cycle"},

	{"internal/node/runs", "late result of an earlier attempt", "the plan gets the result, and undoes the step again if it rolls back; the caller was given an unknown outcome or a later result"},
	{"internal/node/runs", "an operator has resolved a stuck undo", "it records what the operator has asked for"},
	{"internal/node/runs", "an operator's decision is of no use: the step is not stuck", "the undo has ended otherwise, and the run's record shows how"},
	{"internal/node/runs", "an operator's decision is of no use", "the step keeps its state, which the run's record shows"},
	{"internal/node/runs/durable", "a run has ended with signals not taken", "the run is kept, and doctor fails until an operator acknowledges the signals"},
	{"internal/node/runs/durable", "a durable run waits for a node that has its key", "the ledger keeps the run, and doctor reports the missing key"},

	{"internal/node/tasks", "a task hangs", "its attempt has not ended, so no other starts; doctor reports it"},

	{"outbox", "an outbox cannot forward its rows", "the rows stay in the table, and Status reports the problem"},
	{"outbox", "an outbox has rows left for its next forwarder", "the rows stay in the table"},
	{"outbox", "rows wait in another table of an outbox's name", "the rows stay in that table, and doctor reports them"},
}
