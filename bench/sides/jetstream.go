package sides

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// jetStreamRole returns a process that uses JetStream by hand: a key-value bucket as the map, or a
// work-queue stream as the queue. Both have three replicas on servers that sync every write.
func jetStreamRole(sp spec) (*role, error) {
	if sp.Role == "hub" {
		return natsRole(sp)
	}

	nc, err := natsConnect(sp.URL)
	if err != nil {
		return nil, err
	}
	js, err := jetstream.New(nc)
	if err != nil {
		return nil, err
	}
	rl := &role{Answers: map[string]func(string) (reply, error){}, Stop: nc.Close}

	if sp.Row == "shared-queue" {
		return rl, awaitJetStream(func(ctx context.Context) error { return openWorkQueue(ctx, sp, js, rl) })
	}

	streams, err := nc.JetStream()
	if err != nil {
		return nil, err
	}
	return rl, awaitJetStream(func(ctx context.Context) error {
		kv, err := js.CreateOrUpdateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "map", Replicas: 3})
		if err == nil {
			MapAnswers(sp, bucket{kv, streams}, rl.Answers)
		}
		return err
	})
}

// awaitJetStream repeats open until the servers have elected their leaders, for at most a minute.
func awaitJetStream(open func(context.Context) error) (err error) {
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		err = open(ctx)
		cancel()
		if err == nil {
			break
		}
	}
	return err
}

// bucket is a key-value bucket as a Map.
type bucket struct {
	kv      jetstream.KeyValue
	streams nats.JetStreamManager
}

func (b bucket) Store(ctx context.Context, key, value string) error {
	_, err := b.kv.PutString(ctx, key, value)
	return err
}

// Load asks the leader of the bucket's stream. Any replica may answer kv.Get, even one that lacks the
// latest stores. No row times Load.
func (b bucket) Load(ctx context.Context, key string) (string, bool, error) {
	ctx, cancel := context.WithTimeout(ctx, natsTimeout)
	defer cancel()

	name := b.kv.Bucket()
	m, err := b.streams.GetLastMsg("KV_"+name, "$KV."+name+"."+key, nats.Context(ctx))
	if errors.Is(err, nats.ErrMsgNotFound) {
		return "", false, nil
	} else if err != nil {
		return "", false, err
	}
	return string(m.Data), true, nil
}

func (b bucket) Len(ctx context.Context) (int, error) {
	s, err := b.kv.Status(ctx)
	if err != nil {
		return 0, err
	}
	return int(s.Values()), nil
}

// openWorkQueue creates the stream and its consumer, and registers the answers of the queue's row.
// In JetStream's favour, the worker fetches ahead and does not wait for its acknowledgements.
func openWorkQueue(ctx context.Context, sp spec, js jetstream.JetStream, rl *role) error {
	const name = "queue"
	stream, err := js.CreateOrUpdateStream(ctx, jetstream.StreamConfig{Name: name, Retention: jetstream.WorkQueuePolicy, Replicas: 3})
	if err != nil {
		return err
	}

	p := &queueLoad{done: make([]int, sp.Callers)}
	p.put = func(ctx context.Context, item int64) error {
		_, err := js.Publish(ctx, name, putInt(nil, item))
		return err
	}
	p.register(sp, rl.Answers)
	if sp.Role != "worker" {
		return nil
	}

	consumer, err := stream.CreateOrUpdateConsumer(ctx, jetstream.ConsumerConfig{Durable: name, MaxAckPending: queueCapacity})
	if err != nil {
		return err
	}
	messages := make(chan jetstream.Msg) // unbuffered: the client has a buffer of its own
	p.take = func(context.Context) (int64, error) {
		m := <-messages
		if err := m.Ack(); err != nil {
			return 0, fmt.Errorf("acknowledging an item: %w", err)
		}
		return getInt(m.Data())
	}
	consuming, err := consumer.Consume(func(m jetstream.Msg) { messages <- m })
	if err != nil {
		return err
	}
	if err := awaitPullRequest(ctx, consumer); err != nil {
		consuming.Stop()
		return err
	}
	return nil
}

// awaitPullRequest waits until the consumer's leader holds a pull request. The client's server refuses
// a request until it has heard of the leader's subscription, and the client would send the next one
// only after 30 s.
func awaitPullRequest(ctx context.Context, consumer jetstream.Consumer) error {
	for ; ; time.Sleep(10 * time.Millisecond) {
		info, err := consumer.Info(ctx)
		if err != nil {
			return fmt.Errorf("waiting for the first pull request: %w", err)
		}
		if info.NumWaiting > 0 {
			return nil
		}
	}
}
