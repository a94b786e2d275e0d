package outbox

import (
	"context"
	"fmt"
	"time"
)

// namesakesPerLook bounds the work of a look in a database that has a schema for each of many tenants.
const namesakesPerLook = 8

// A namesakeWatch finds rows that wait in a table of the same name in another schema. A process with another
// search_path writes there, and maybe no forwarder reads it. One goroutine uses it.
type namesakeWatch struct {
	table     *table
	unchecked []string // schemas; the first stays while its rows wait
}

// look checks the next few tables, and returns the name of the first in which a row has waited too long, with a
// message for the operator. Both are empty if there is none.
func (w *namesakeWatch) look(ctx context.Context) (name, message string) {
	if w.table.dialect != PostgreSQL {
		return "", ""
	}

	// A migration may have locked any of the tables, and must not delay the report on the outbox's own for long.
	ctx, cancel := context.WithTimeout(ctx, lookEvery)
	defer cancel()
	if len(w.unchecked) == 0 {
		w.unchecked, _ = w.table.namesakes(ctx) // findTrouble reports a database that is away
	}

	for range min(len(w.unchecked), namesakesPerLook) {
		// After an error the table was dropped, or is no outbox, or the next pass reads it.
		other := w.table.in(w.unchecked[0], w.unchecked[0])
		if age, err := other.oldestOfCluster(ctx); err == nil && age >= stuckAfter {
			return other.name, fmt.Sprintf("a row has waited for %v in %s, which is not this outbox's table: if no forwarder serves it, open an outbox with that name as Config.Table",
				age.Round(time.Second), other.name)
		}
		w.unchecked = w.unchecked[1:]
	}
	return "", ""
}
