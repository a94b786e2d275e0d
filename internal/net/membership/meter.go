package membership

import (
	"os"
	"sync"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/shirou/gopsutil/v4/cpu"
	"github.com/shirou/gopsutil/v4/mem"
	"github.com/shirou/gopsutil/v4/process"
)

// Meter measures the load of the host and the process. Meters do not disturb each other, so each
// node of a process may have its own. The zero value is ready to use; it is safe for concurrent use.
type Meter struct {
	times func(percpu bool) ([]cpu.TimesStat, error) // nil means cpu.Times

	mu        sync.Mutex
	due       time.Time        // when Read measures again
	totalDue  time.Time        // when it reads the host's memory again
	proc      *process.Process // nil before the first Read, and if the system does not support it
	last      cluster.Load
	lastTimes *cpu.TimesStat // at the previous measurement; nil before the first
}

const (
	meterInterval      = 5 * time.Second        // between measurements
	firstMeterInterval = 200 * time.Millisecond // shorter, because the CPU load needs two measurements
	totalInterval      = time.Minute            // for the host's memory, which is costly to read and rarely changes
)

// Read returns the load, without the commands in flight. It is cheap, because it reuses a measurement
// for up to five seconds. Values that the system does not provide stay zero.
func (m *Meter) Read() cluster.Load {
	m.mu.Lock()
	defer m.mu.Unlock()

	now := time.Now()
	if now.Before(m.due) {
		return m.last
	}
	if m.due.IsZero() {
		m.proc, _ = process.NewProcess(int32(os.Getpid()))
		m.due = now.Add(firstMeterInterval)
	} else {
		m.due = now.Add(meterInterval)
	}

	m.readCPU()
	if !now.Before(m.totalDue) {
		m.totalDue = now.Add(totalInterval)
		if v, err := mem.VirtualMemory(); err == nil {
			m.last.MemoryTotal = v.Total
		}
	}
	if m.proc != nil {
		if i, err := m.proc.MemoryInfo(); err == nil {
			m.last.Memory = i.RSS
		}
	}
	return m.last
}

// readCPU measures the CPU load since this Meter's previous measurement. cpu.Percent would measure
// since its last call anywhere in the process.
func (m *Meter) readCPU() {
	times := m.times
	if times == nil {
		times = cpu.Times
	}
	all, err := times(false)
	if err != nil || len(all) != 1 {
		return
	}

	if m.lastTimes != nil {
		busy, total := cpuSeconds(&all[0])
		oldBusy, oldTotal := cpuSeconds(m.lastTimes)
		if total > oldTotal { // otherwise the counters have not advanced
			m.last.CPU = min(max((busy-oldBusy)/(total-oldTotal), 0), 1)
		}
	}
	m.lastTimes = &all[0]
}

// cpuSeconds returns the busy and the total time of the processors. User and Nice already include
// guest time.
func cpuSeconds(t *cpu.TimesStat) (busy, total float64) {
	busy = t.User + t.System + t.Nice + t.Irq + t.Softirq + t.Steal
	return busy, busy + t.Idle + t.Iowait
}
