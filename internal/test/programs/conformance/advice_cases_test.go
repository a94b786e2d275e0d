//go:build linux && (amd64 || arm64)

package conformance

// An adviceCase is a server with a fault, one remedy that DistGear names for it, and what the server does afterwards.
type adviceCase struct {
	scene    string // its source is the file of this name in testdata/copies/advice
	settings string // keys with their entries: "roots: a b; own: c"

	isDeployed bool // as with DISTGEAR_STATE

	// before is played at the unmended server, whose state the mended one then finds. See playScript.
	before string

	// The advice is that of check if there is a code. Otherwise it is that of the message.
	code  string // of a finding
	says  string // a part of the message of the last copy in before, or else of the build's error
	stays bool   // the finding asks the user to make sure of something, and check cannot see that this was done

	// A case of casesOfModes is checked without the other scenes, since its settings or its finding concern the whole program.
	isCheckedAlone bool
	leaves         string // the codes of findings about the death of a copy, which the advice does not promise to mend

	follow string // a part of the alternative to follow
	chosen string // keys that the user sets, where the advice leaves the names open

	after string // is played at the mended server
	tells string // a part of the one message that a mended copy may print
}

const countsTogether = "a count -> 1; b count -> 2; a count -> 3"

func casesOfFindings() []adviceCase {
	return []adviceCase{
		{scene: "suggested", code: "root", follow: "to roots", after: "a vote -> false; b vote -> true"},
		{
			scene: "index", settings: "roots: main.usersMu main.users", code: "private-under-lock", follow: "to roots",
			after: "a add ann -> 1; b add ann -> taken; b add bob -> 2",
		},
		{
			scene: "statistic", settings: "roots: main.seatsMu main.seats", code: "private-under-lock", follow: "as with a statistic",
			after: "a book -> 9 0.5; b book -> 8 0.5",
		},
		{
			scene: "banner", settings: "roots: main.homepage", before: "a ping -> ok", code: "private-under-lock", follow: "in shared",
			after: "a show sale -> <nil>; b show news -> sale",
		},
		{scene: "orders", settings: "roots: main.ordersMu main.orders", code: "private-counter", follow: "to roots", after: countsTogether},
		{
			scene: "tags", settings: "roots: main.motto", code: "private-counter", follow: "only within one copy",
			after: "a tag -> a-1 hello; b tag -> b-1 hello",
		},
		{scene: "logins", settings: "roots: main.realm", code: "private-state", follow: "to roots", after: "a login ann -> false; b login ann -> true"},
		{
			scene: "flight", settings: "roots: main.gateway", code: "private-state", follow: "singleflight",
			after: "a hang key -> begun; a kill; b load key -> page",
		},
		{scene: "unguarded", settings: "roots: main.journal", code: "private-state", follow: "under a lock", after: countsTogether},
		{
			scene: "sockets", settings: "roots: main.hall", code: "private-under-lock", follow: "share channels", leaves: "ghost-entries",
			after: "a enter ann -> ok; b greet ann -> ok; a listen ann -> hello",
		},
		{
			scene: "secret", settings: "roots: main.signatureMu main.signature", code: "private-secret", follow: "to roots",
			after: "a sign x -> true; b verify x -> true; b verify y -> false",
		},
		{
			scene: "ages", settings: "roots: main.noticedMu main.noticed", before: "a ping -> ok", code: "private-clock", follow: "to roots",
			after: "a note -> ok; b passed -> true",
		},
		{
			scene: "uptime", settings: "roots: main.statusMu main.status", code: "private-clock", follow: "only shown",
			after: "a report -> true; b report -> true",
		},
		{
			scene: "jobs", settings: "roots: main.office", before: "a ping -> ok", code: "private-queue", follow: "in shared",
			after: "a submit x -> queued; a kill; b status x ~> done",
		},
		{
			scene: "deposits", settings: "roots: main.balanceMu main.balance", code: "private-queue", follow: "respond only after",
			after: "a deposit -> ok; a kill; b show -> 5",
		},
		{
			scene: "interest", settings: "roots: main.fund", code: "ticker", stays: true, follow: "the time of its last run",
			after: "a tick -> 1; b tick -> 1; a tick -> 1",
		},
		{
			scene: "outerlock", settings: "roots: main.likes", before: "a count", says: "`distgear check` says how",
			code: "private-lock", follow: "to roots", after: countsTogether,
		},
		{
			scene: "ownlock", settings: "roots: main.library; own: main.shelf.mu", before: "a count", says: "`distgear check` says how",
			code: "private-lock", follow: "out of own", after: countsTogether,
		},
		{
			scene: "readlock", settings: "roots: main.pupils", before: "a count", says: "Make the change under a lock",
			code: "unlocked-change", follow: "take a shared lock", after: countsTogether,
		},
		{
			scene: "views", settings: "roots: main.news", before: "a write hi -> ok", code: "unlocked-change", follow: "as with a statistic",
			after: "a read -> hi 1; b write ho -> ok; b read -> ho 1; a read -> ho 2", tells: "this build drops main.article.views",
		},
		{
			scene: "owner", settings: "roots: main.chessClub", before: "a count", says: "If one goroutine owns the state without a lock",
			code: "owner-goroutine", follow: "with a mutex", after: countsTogether,
		},
		{
			scene: "stale", settings: "roots: main.topicMu main.topic", code: "unlocked-read", follow: "take the lock",
			after: "a write x -> ok; b read -> x; a write y -> ok; b read -> y",
		},
		{
			scene: "flag", settings: "roots: main.corner", before: "a sell -> 1; a stop; b sell -> closed", code: "shared-flag", follow: "in own",
			after: "a sell -> 2; b sell -> 3; a stop; b sell -> 4; c sell -> 5", tells: "this build drops main.kiosk.closed",
		},
		{
			scene: "cleanup", settings: "roots: main.wardrobe", code: "shared-flag", follow: "remove this change",
			after: "a leave x -> 1; b leave y -> 2; a stop; b leave z -> 3",
		},
		{
			scene: "closedqueue", settings: "roots: main.letters", code: "shared-close", follow: "leave it open",
			after: "a post x -> ok; a stop; b post y -> ok; c take -> x; c take -> y",
		},
		{
			scene: "quit", settings: "roots: main.cron; shared: main.daemon.quit", before: "a show -> running; a stop; b show -> stopped",
			code: "shared-close", follow: "out of shared", after: "a show -> running; b show -> running; a stop; b show -> running",
			tells: "this build drops main.daemon.quit",
		},
		{
			scene: "auction", settings: "roots: main.hammer", code: "shared-close", stays: true, follow: "only if the work of all copies is over",
			after: "a leave -> open; b show -> open; b end -> over; a show -> over",
		},
		{
			scene: "transfer", settings: "roots: main.books", code: "split-section", follow: "make all of them before",
			after: "a move -> 1 1; b crash -> EOF; a move -> 2 2",
		},
		{
			scene: "download", settings: "roots: main.downloadsMu main.downloads", code: "stored-resource", stays: true, leaves: "ghost-entries lost-goroutine", follow: "no setting",
			after: "a read x -> 4; b read x -> 4",
		},
		{
			scene: "voucher", settings: "roots: main.vouchersMu main.vouchers", code: "stored-timer", follow: "store the deadline",
			after: "a issue 200ms -> ok; a issue 24h -> ok; a kill; b valid 200ms ~> false; b valid 24h -> true",
		},
		{
			scene: "closure", settings: "roots: main.reportsMu main.reports", before: "a size x -> 0; b size x", says: "uses another copy's file",
			follow: "another copy's file", after: "a drop; a size y -> 0; b size y -> 0", tells: "drops",
		},
		{
			scene: "twice", settings: "roots: main.newGauge", before: "a start", says: "name a variable that exists once",
			follow: "name a variable", chosen: "roots: main.entrances main.exits", after: countsTogether,
		},
		{
			scene: "unreached", settings: "roots: main.newClicksForTests", before: "a start", says: "has not made the root main.newClicksForTests",
			follow: "has not made the root", chosen: "roots: main.clicks", after: countsTogether,
		},
		{
			scene: "token", settings: "roots: main.safe", before: "old open old -> true; new open new -> false", code: "stored-setting", follow: "in settings",
			after: "new open new -> true; new open old -> false", tells: "no longer has the old values",
		},
		{scene: "plugin", settings: "roots: main.calls", code: "plugin", follow: "link the plugin's packages", after: countsTogether},
	}
}

func casesOfModes() []adviceCase {
	const takesOver = "a count -> 1; a count -> 2; a kill; b count -> "
	const inherits = "has inherited work"
	const leavesWithA = "b has ann ~> true; a kill; b has ann ~> false"

	cases := []adviceCase{
		{
			scene: "wipe", settings: "roots: main.games", code: "shared-shutdown", follow: "shutdown: own",
			after: "a count -> 1; a term; b count -> 2", tells: "leaves the state to the others",
		},
		{
			scene: "flush", settings: "roots: main.minutes; shutdown: own", code: "last-flush", follow: "while the server serves",
			after: "a count -> 1; a term; b count -> 2",
		},
		{scene: "crowd", settings: "roots: main.crowdMu", code: "private-connections", follow: "active: one", after: takesOver + "1"},
		{
			scene: "phones", settings: "roots: main.phonesMu main.phones", code: "stored-connection", follow: "active: one", leaves: "ghost-entries",
			after: "a enter ann -> a; a call ann -> a",
		},
		{
			scene: "files", settings: "roots: main.queries", code: "embedded-database", follow: "active: one", leaves: "embedded-database",
			after: takesOver + "3",
		},
		{scene: "quota", settings: "roots: main.quota; settings: main.allowance.used", code: "changed-setting", follow: "out of settings", after: countsTogether},
		{scene: "listeners", settings: "roots: main.station", code: "deferred-removal", follow: "in own", after: takesOver + "1"},
		{scene: "ghosts", settings: "roots: main.television; active: one", code: "ghost-entries", follow: "in own", after: takesOver + "1"},
		{
			scene: "codes", settings: "roots: main.codeEnds", code: "lost-timer", follow: "store the deadline",
			after: "a issue 200ms -> ok; a issue 24h -> ok; a kill; b valid 200ms ~> false; b valid 24h -> true",
		},
		{scene: "matches", settings: "roots: main.matchesMu main.matches", code: "lost-goroutine", follow: "under a lock", after: takesOver + "3"},
		{
			scene: "dialogues", settings: "roots: main.dialoguesMu; active: one", code: "lost-sessions", follow: "accept:",
			after: "a begin x -> 1; a ask x -> 2; a kill; b ask x -> unknown; b begin x -> 1",
		},
		{scene: "lodgers", settings: "roots: main.lodgers", code: "deferred-removal", follow: "to inherit", after: "a stay ann; " + leavesWithA, tells: inherits},
		{
			scene: "porch", settings: "roots: main.waiting; inherit: defer Delete in main.waitAtPorch", code: "registration-gap", follow: "replace",
			after: "a stay ann; " + leavesWithA, tells: inherits,
		},
		{
			scene: "loans", settings: "roots: main.loans; inherit: timer takeBack in main.librarian.lend", code: "private-capture", follow: "to roots",
			after: "a lend ann -> ok; a kill; b has ann ~> false", tells: inherits,
		},
		{scene: "bouts", settings: "roots: main.bouts", code: "lost-goroutine", follow: "to inherit", after: takesOver + "3", tells: inherits},
		{scene: "duels", settings: "roots: main.duels; inherit: go run in main.findDuel", code: "unsafe-heir", follow: "active: one", after: takesOver + "3", tells: inherits},
		{
			scene: "rallies", settings: "roots: main.rallies; active: one; inherit: go run in main.findRally", code: "unsafe-restart", follow: "in a field",
			after: takesOver + "3", tells: inherits,
		},
		{
			scene: "cloakroom", settings: "roots: main.coatsMu main.coats main.hooksMu main.hooks; inherit: defer handBack in main.hangUpCoat",
			before: "b inspect ann -> begun; a visit ann -> ok", says: "has waited over a second", follow: "one order",
			after: "b inspect bob -> begun; a stay bob; b hooks ~> 1; a kill; b hooks ~> 0; b has bob -> false", tells: inherits,
		},
		{
			scene: "raffle", settings: "roots: main.raffleEntries; statistics: main.raffleEntries", code: "deciding-statistic", follow: "out of statistics",
			after: "a enter -> entered; a enter -> entered; a kill; b enter -> full",
		},
	}
	for i := range cases {
		cases[i].isCheckedAlone = true
	}
	return cases
}

func casesOfMessages() []adviceCase {
	const atReady = "join: main.ready"

	return []adviceCase{
		{
			scene: "lookups", settings: "roots: main.glossary", before: "a write hi -> ok; a read", says: "holds no lock of all copies",
			follow: "as with a statistic", after: "a read -> hi 1; b write ho -> ok; b read -> ho 1; a read -> ho 2",
			tells: "this build drops main.dictionary.lookups",
		},
		{
			scene: "warmup", settings: "roots: main.stockMu main.stock", before: "a start", says: "holds no lock of all copies",
			follow: "a later moment", chosen: atReady, after: "a sell -> 9; b sell -> 8",
		},
		{
			scene: "usedfield", settings: "roots: main.mailboxMu main.mail", before: "a put x", says: "would be zero in all other copies",
			follow: "if other copies use", after: "a put x -> ok; b take -> x",
		},
		{
			scene: "unusedfield", settings: "roots: main.filterMu main.blocklist", before: "a set x+", says: "would be zero in all other copies",
			follow: "if they never do", after: "a set x+ -> x+; b show -> x+",
		},
		{
			scene: "seedroot", settings: "roots: main.rooms", before: "a count -> 1; b count", says: "locks a value that this copy has made",
			follow: "to roots", chosen: "roots: main.rooms main.foyer", after: "a count -> 1; b count -> 2; b find -> 3",
		},
		{
			scene: "seedlookup", settings: "roots: main.tables", before: "a count -> 1; b count", says: "locks a value that this copy has made",
			follow: "look the value up", after: "a count -> 2; b count -> 3",
		},
		{
			scene: "variable", settings: "roots: main.tariffs", before: "a choose ann", says: "shares a pointer to the variable",
			follow: "to roots", after: "a choose ann -> true; b choose ann -> true",
		},
		{
			scene: "pointee", settings: "roots: main.roles", before: "a grant ann -> true", says: "In other copies that variable points to another",
			follow: "to roots", after: "a grant bob -> true; b grant bob -> true",
		},
		{
			scene: "password", settings: "roots: main.gate", before: "a enter a -> 1; b enter b -> 0", says: "starts with another value",
			follow: "to keep its value", after: "b enter a -> 0; b enter b -> 2", tells: "no longer has the old values",
		},
		{
			scene: "founder", settings: "roots: main.founders", before: "a show -> [a]; b show -> [a]", says: "starts with another value",
			follow: "If that is intended", after: "b show -> [a]",
		},
		{
			scene: "guests", settings: "roots: main.invited main.guestsLetIn", before: "a enter a -> 1; b enter b -> 0", says: "starts with another value",
			follow: "to keep its value", after: "b enter a -> 0; b enter b -> 2", tells: "no longer has the old values",
		},
		{
			scene: "middle", settings: "roots: main.upstream; own: main.mirror.address", before: "a find x", says: "shares a pointer into the middle",
			follow: "in shared", after: "a find x -> /files; b find x -> /files",
		},
		{
			scene: "whole", settings: "roots: main.shortener", before: "a find x", says: "shares a pointer into the middle",
			follow: "point to the whole", after: "a find x -> /home; b find x -> /home",
		},
		{
			scene: "alarm", settings: "roots: main.alarms", before: "a set x -> ok; b wait x", says: "of another process",
			follow: "no setting", after: "a set y -> ok; b wait y -> ok",
		},
		{
			scene: "path", settings: "roots: main.directory; own: main.directory.hots", before: "a start", says: "has such a field",
			follow: "write a name", chosen: "own: main.listing.host", after: "a show -> a; b show -> b",
		},
		{
			scene: "result", settings: "roots: main.newMeter", before: "a start", says: "returns a value that its caller copies",
			follow: "name the variable", chosen: "roots: main.gasMeter", after: countsTogether,
		},
		{
			scene: "resource", settings: "roots: main.audit", before: "a start", says: "which works in one process only",
			follow: "name what keeps the state", chosen: "roots: main.audited", after: countsTogether,
		},
		{
			scene: "producer", settings: "roots: main.parcels", before: "producer start", says: "ends before it has joined",
			follow: "an earlier moment", chosen: atReady, after: "producer run; a take -> tea",
		},
		{
			scene: "premature", settings: "roots: main.newLaps; join: main.early", before: "a start", says: "does not exist yet",
			follow: "a later moment", chosen: atReady, after: countsTogether,
		},
		{
			scene: "locked", settings: "roots: main.guestbookMu main.guestbook", before: "a start", says: "stays locked",
			follow: "another moment", chosen: atReady, after: countsTogether,
		},
		{
			scene: "missed", settings: "roots: main.goals; join: main.early", before: "a count -> 1", says: "it has not reached",
			follow: "another moment", chosen: atReady, after: countsTogether,
		},
		{
			// The scenes of a program have one moment for join. TestCopies_ReportALateStartUp follows the advice to the letter.
			scene: "shelves", settings: "roots: main.shelved", before: "a sell -> 9; b sell -> 9", says: "set `join: after ",
			follow: "after main.fillShelves", chosen: atReady, after: "a sell -> 8; b sell -> 7", tells: "starts with another value",
		},
		{
			scene: "optional", settings: "roots: main.downloaded main.startProfile", isDeployed: true, before: "a count",
			says: "cannot serve it from the state", follow: "name only roots", chosen: "roots: main.downloaded", after: countsTogether,
		},
		{
			scene: "bound", settings: "roots: main.launches", before: "a note x -> a", says: "means nothing to any other build",
			follow: "if no other copy uses", chosen: "own: main.launchRecord.arguments; dropped: main.launchRecord.arguments",
			after: "refused drop; b note x -> a; b note y -> b; c note y -> b", tells: "this build drops main.launchRecord.arguments",
		},
		{
			scene: "changedtable", settings: "roots: main.plansMu main.plans", before: "a subscribe -> ok; a count -> 1",
			says: "which has changed in this copy alone", follow: "to roots", after: "a subscribe -> ok; a count -> 1; b count -> 2",
		},
		{
			scene: "salted", settings: "roots: main.signer; settings: main.signer", before: "a show -> a; b show -> b",
			says: "for the one that it has generated", follow: "if none is", after: "b show -> b",
		},
		{scene: "misspelt", settings: "roots: main.signaturs", says: "matches nothing", follow: "the nearest names", after: countsTogether},
		{scene: "ambiguous", settings: "roots: store.Hits", says: "may mean", follow: "write one of these", after: countsTogether},
		{
			scene: "keyring", settings: "roots: main.keyringMu main.keyring", before: "a issue x -> 2; b issue y -> 3", says: "main.keyring starts with another value",
			follow: "If that is intended", after: "b issue z -> 4",
		},
		{
			scene: "tenants", settings: "roots: main.tenants", before: "a enter a -> 1; b enter b -> 0", says: "main.tenants starts with another value",
			follow: "If that is intended", after: "b enter a -> 2",
		},
	}
}

// casesOfPrograms has the scenes of testdata/programs/probes/advice. Each prints three lines if it is right.
func casesOfPrograms() []adviceCase {
	return []adviceCase{
		{scene: "mapped", code: "home-files", follow: "in the setting home"},
		{scene: "mapped", says: "keep this goroutine at home", follow: "with -home"},
		{scene: "mapped", settings: "home: mapped", code: "unused-entry", follow: "name a function", chosen: "home: main.mapped"},
		{scene: "scratch", code: "home-files", stays: true, follow: "in the setting local", chosen: "local: scratch"},
		{scene: "child", code: "child-streams", follow: "in the setting home"},
		{scene: "replace", code: "exec", follow: "in the setting home"},
		{scene: "timer", says: "keep the goroutine that made it at home", follow: "with -home", chosen: "home: main.makeTimer"},
		{scene: "repeated", says: "was lost", code: "free", follow: "in the setting repeat"},
	}
}

// casesOfC need a C compiler, so TestCgo_Copies follows their advice.
func casesOfC() []adviceCase {
	return []adviceCase{{code: "c-pointer"}, {says: "which only this copy has; list "}}
}
