package work

import (
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// This file decodes what nodes say about nested tasks. Nodes say it at any level, in fields that an older replica does
// not read. So it counts only once the queue uses its deploy rules, from proto.LevelDeploys on.

// applyWorkerNews handles a VerbWorkerOffer that has taskqueue.WorkerNews, which take the place of its offer.
func (x *Executor) applyWorkerNews(c *Call) {
	news, err := taskqueue.ParseWorkerNews(c.Op.Key)
	if err != nil {
		x.invalid(c)
		return
	}

	for _, condition := range news.Conditions {
		x.queue.SetCondition(c.By, condition)
	}
	x.queue.SetParts(&x.out, c.By, news.Parts)
	if len(news.Parts) > 0 {
		x.queue.ReviewDeclarations(0)
	}
	x.reply(c, machine.OK, 1, 0) // see proto.VerbWorkerOffer
}

// deepen handles proto.TasksAwaited.
func (x *Executor) deepen(c *Call) {
	ids, err := taskqueue.ParseIDs(c.Op.Val)
	if err != nil || c.Op.B > taskqueue.MaxDepth {
		x.invalid(c)
		return
	}

	tasks := make([]*task, 0, len(ids))
	for _, id := range ids {
		if t := x.queue.Find(id); t != nil {
			tasks = append(tasks, t)
		}
	}
	x.queue.Deepen(&x.out, uint8(c.Op.B), string(c.Op.Key), tasks...)
	x.answer(c, nil)
}

// submitOptions returns the options of a VerbTaskSubmit.
func (x *Executor) submitOptions(op *proto.Op) taskqueue.SubmitOptions {
	how := taskqueue.SubmitOptions{Wait: op.A&proto.SubmitWaits != 0, Watch: op.A&proto.SubmitWatches != 0}
	if x.queue.UsesDeployRules() && op.A&proto.SubmitRuns == 0 {
		how.Depth, how.Awaited = uint8(min(op.B, taskqueue.MaxDepth)), op.A&proto.SubmitAwaited != 0
		how.SharesKey = op.A&proto.SubmitSharesKey != 0
	}
	return how
}
