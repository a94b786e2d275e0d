package sides

import (
	"context"
	"errors"
	"fmt"
	"time"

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
	return rl, awaitJetStream(func(ctx context.Context) error {
		kv, err := js.CreateOrUpdateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "map", Replicas: 3})
		if err == nil {
			MapAnswers(sp, bucket{kv}, rl.Answers)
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
type bucket struct{ kv jetstream.KeyValue }

func (b bucket) Store(ctx context.Context, key, value string) error {
	_, err := b.kv.PutString(ctx, key, value)
	return err
}

func (b bucket) Load(ctx context.Context, key string) (string, bool, error) {
	e, err := b.kv.Get(ctx, key)
	if errors.Is(err, jetstream.ErrKeyNotFound) {
		return "", false, nil
	} else if err != nil {
		return "", false, err
	}
	return string(e.Value()), true, nil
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
	_, err = consumer.Consume(func(m jetstream.Msg) { messages <- m })
	return err
}
