roots: main.state
shared: main.store.queue
inherit:
  - defer note in main.stay
  - defer leaveTwice in main.stayInTwo
  - defer free in main.register
  - defer free since take in main.registerAndGreet
  - defer free in main.registerWithGap
  - defer poison in main.stayPoisoned
  - defer leaveSlowly in main.stayForSlowLeave
  - after awaitHangUp in main.readUntilEnd
  - from awaitHangUp in main.readAndReport
  - timer expire in main.issue
  - timer expire in main.issueKept
  - timer expire in main.issueAsleep
  - timer chain in main.chain
  - go run in main.openRoom
  - timer NewTicker in main.openRoom
  - with take in main.registerForCallee
  - defer free in main.stayRegistered
  - defer note in main.countBytes
  - timer expire in main.issueWithWebhook
  - timer Sleep in main.issueDeferring
  - defer expire in main.issueDeferring
  - timer take in main.issueAnnounced
  - timer Sleep in main.issueAtOnce
  - timer leavers in main.handOver
  - timer queue in main.enqueue
  - go Wait in main.startParent
  - defer free in main.registerBehindReader
