// A value of a paged map may hold anything. What cannot be stored stays in memory and keeps working.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/big"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unique"
	"weak"
)

type thing struct {
	whole, window []int
	text, word    string
	builder       strings.Builder
	count         func() int
	err           error
	at            time.Time
	number        *big.Int
	empty, common map[string]int
	byAny         map[any]struct{}
	concurrent    sync.Map
	locked        sync.Mutex
	handle        unique.Handle[string]

	channel chan *int
	ctx     context.Context
	cancel  func()
	timer   *time.Timer
	watched *[4]int
}

var (
	things    = map[int]*thing{}
	finalized atomic.Int32
)

func fill(from int) {
	common, text := map[string]int{}, strings.Repeat("long ", 1000)
	for i := from; i < from+40; i++ {
		calls := i
		t := &thing{
			whole: make([]int, 10), text: text, word: text[5:9], count: func() int { calls++; return calls },
			err: fmt.Errorf("wrapped: %w", io.EOF), at: time.Unix(int64(i), 0).In(time.FixedZone("far", 3600)),
			number: new(big.Int).Lsh(big.NewInt(int64(i)), 80), empty: map[string]int{}, common: common,
			byAny: map[any]struct{}{1000 + i: {}, fmt.Sprint(i): {}}, handle: unique.Make("same"),
			channel: make(chan *int, 1), timer: time.AfterFunc(time.Hour, func() {}), watched: new([4]int),
		}
		t.window = t.whole[3:5]
		t.builder.WriteString("a")
		t.concurrent.Store(i, i)
		t.locked.Lock()
		t.channel <- &calls
		t.ctx, t.cancel = context.WithCancel(context.Background())
		t.ctx.Done()
		runtime.SetFinalizer(t.watched, func(*[4]int) { finalized.Add(1) })
		things[i] = t
	}
}

func evict() {
	for range 3 {
		runtime.GC()
		time.Sleep(10 * time.Millisecond)
	}
}

func use(i int) {
	inside, faint := &things[i].whole[4], weak.Make(things[i+2])
	things[i].window[0]++
	things[i].builder.WriteString("b")
	things[i].empty["x"]++
	things[i+1].common["y"]++
	things[i].count()
	things[i].cancel()
	evict()
	*inside = 9

	t := things[i]
	<-t.ctx.Done()
	_, byNumber := t.byAny[1000+i]
	_, byText := t.byAny[fmt.Sprint(i)]
	loaded, _ := t.concurrent.Load(i)
	fmt.Println(t.whole, t.window, len(t.text), t.word, t.builder.String(), t.count(), *<-t.channel, errors.Is(t.err, io.EOF), t.at, t.number)
	fmt.Println(t.empty, t.common, byNumber, byText, loaded, t.locked.TryLock(), t.handle == unique.Make("same"), t.timer.Stop())
	fmt.Println(faint.Value() == things[i+2], finalized.Load())
}

func main() {
	fill(0)
	evict()
	use(20)

	var wg sync.WaitGroup
	wg.Go(func() { fill(100) })
	wg.Wait()
	evict()
	use(120)
	wg.Go(func() { use(130) })
	wg.Wait()
}
