package work

import "github.com/distgear/distgear/internal/ledger/proto"

// role is what the tasks of an executor stand for. It follows from the executor's name.
type role uint8

const (
	roleTasks   role = iota // the durable tasks of a user's executor
	roleRuns                // the runs of durable events
	roleTickets             // the attempts of actions with limits: see tickets.go
)

func roleOf(name string) role {
	switch name {
	case proto.RunsExecutor:
		return roleRuns
	case proto.LimitsExecutor:
		return roleTickets
	}
	return roleTasks
}

// useRules turns on the rules that the executor's role has at the feature level of a call. Most become part of the
// state, so a read changes none of those: it may bypass the log.
func (x *Executor) useRules(c *Call) {
	role := x.role
	if role == roleTickets && !c.Workflows { // older replicas know no tickets
		role = roleTasks
	}

	x.datesRuns = c.Workflows
	x.strict = c.Strict
	x.tasksAsRuns = c.Checks && role == roleTasks
	x.queue.SetKeyOrder(x.tasksAsRuns)
	x.queue.SetIDRules(idRules(c, role))
	x.queue.SetHoldingUndeclared(c.Strict)
	x.queue.SetStartWindow(c.Checks && role == roleRuns)
	x.queue.SetLeasingWhileOverdue(c.Checks && role == roleRuns)
	x.waitForOutboxes(c, c.Checks && role != roleTickets) // the lease of a ticket is not sent
	if c.Op.ReadOnly() {
		return
	}

	if c.KeepsAll && !x.keepsAll() {
		x.beginKeeping(c)
	}
	switch role {
	case roleTasks:
		if c.Deploys {
			x.queue.UseDeployRules()
		}
		if c.Checks {
			x.copyPauses(c)
		}
	case roleRuns:
		if c.Workflows {
			x.queue.UseGates()
		}
	case roleTickets:
		if x.tickets == nil {
			x.indexTickets()
		}
	}
}

// keepsRuns reports whether the tasks are runs under the rules of proto.LevelRetention: they have children and waits,
// and keep their whole journals. Below that level a run is only a task with a journal.
func (x *Executor) keepsRuns() bool { return x.role == roleRuns && x.keepsAll() }
