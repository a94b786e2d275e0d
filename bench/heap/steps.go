package main

import (
	"log"
	"sync"
	"time"
)

// fillOne has each process fill its part of one slice, which main then reads.
func (p *program) fillOne(bytes int) figures {
	each := bytes / 8 / len(p.processes)
	words := make([]uint64, each*len(p.processes))

	var running sync.WaitGroup
	for i, process := range p.processes {
		process.start(&running, func() { fill(words[i*each:][:each], i*each) })
	}
	running.Wait()

	check(words, 0)
	return figures{}
}

// fillParts has each process make its part, and send it to main.
func (p *program) fillParts(bytes int) figures {
	type part struct {
		number int
		words  []uint64
	}
	each, results := bytes/8/len(p.processes), make(chan part, len(p.processes)) // no sender waits

	var running sync.WaitGroup
	for i, process := range p.processes {
		process.start(&running, func() {
			words := make([]uint64, each)
			fill(words, i*each)
			results <- part{i, words}
		})
	}

	parts := make([][]uint64, len(p.processes))
	for range parts {
		result := <-results
		parts[result.number] = result.words
	}
	running.Wait()

	for i, words := range parts {
		check(words[:each], i*each)
	}
	return figures{}
}

// A batch is a list that a member keeps. Main sets seen, which shows that it has had no mere copy.
type batch struct {
	number int
	list   *largeNode
	seen   bool
}

// keep has each member build and keep lists of so many bytes. Main reads each list and drops it.
func (p *program) keep(bytes int) figures {
	members, each := p.processes[1:], countLists(bytes, largeSize)
	batches, allSeen := make(chan *batch), make(chan struct{})

	var running sync.WaitGroup
	for i, member := range members {
		member.start(&running, func() { keepBatches(i*each, each, batches, allSeen) })
	}

	for range each * len(members) {
		b := <-batches
		checkList(b.list, b.number)
		b.seen = true
	}
	close(allSeen)
	running.Wait()
	return figures{}
}

func keepBatches(first, count int, batches chan<- *batch, allSeen <-chan struct{}) {
	kept := make([]*batch, count)
	for i := range kept {
		kept[i] = &batch{number: first + i, list: new(largeNode).fillList(first + i)}
		batches <- kept[i]
	}

	<-allSeen
	for i, b := range kept {
		if !b.seen {
			log.Fatalf("batch %d lacks the change that main has made", first+i)
		}
		checkList(b.list, first+i)
	}
}

// shareLists appends count new lists, each of which the member reads.
func shareLists[C content](member process, lists []*node[C], count int) []*node[C] {
	for range count {
		number := len(lists)
		list := new(node[C]).fillList(number)
		member.run(func() { checkList(list, number) })
		lists = append(lists, list)
	}
	return lists
}

// shareSmall shares and keeps further small nodes.
func (p *program) shareSmall(bytes int) figures {
	count := countLists(bytes, smallSize)
	p.small = shareLists(p.processes[1], p.small, count)
	return figures{"objects": float64(count * listLength), "size": smallSize}
}

// share shares and keeps four arrays with so many bytes in all, and lists besides. The first member
// reads only the end of each array.
func (p *program) share(bytes int) figures {
	const arrays = 4
	each := bytes / 8 / arrays
	for i := range arrays {
		words := make([]uint64, each)
		fill(words, i*each)
		p.processes[1].run(func() { check(words[each-1:], (i+1)*each-1) })
		p.arrays = append(p.arrays, words)
	}

	p.large = shareLists(p.processes[1], p.large, countLists(bytes/16, largeSize))
	return p.shareSmall(bytes / 256)
}

// join waits for a further member, which then reads the first array and all lists of share.
func (p *program) join(int) figures {
	start := time.Now()
	p.addProcess()
	joining := time.Since(start).Seconds()

	// The array's time includes the join, so that sending data in advance cannot improve the figure.
	late, words := p.processes[len(p.processes)-1], p.arrays[0]
	large, small := p.large, p.small
	return figures{
		"join":  joining,
		"array": float64(8*len(words)) / (joining + late.run(func() { check(words, 0) })),
		"large": float64(len(large)*listLength*largeSize) / late.run(func() { checkLists(large) }),
		"small": float64(len(small)*listLength*smallSize) / late.run(func() { checkLists(small) }),
		"late":  peak(late.pid),
	}
}
