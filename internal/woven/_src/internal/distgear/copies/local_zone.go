package copies

// This file reports copies whose local time zones differ.
//
// time.Local is stored by name, so a time in it shows another hour in each such copy. And time.Parse returns it for
// the machine's own offset only, so the same text gives two keys.

import (
	"internal/distgear/catalogue"
	"internal/distgear/lite"
	"internal/distgear/member"
)

const localZoneName = "time.Local"

// A machineZone is what the copy knows of time.Local. It is constant from the join on.
type machineZone struct {
	readOffsets func() (winter, summer int) // nil in a program without package time
	entry       string                      // its name in the catalogue and in the list dropped; empty before the join
}

var localZone machineZone

// SetLocalZoneReader is called by package time.
func SetLocalZoneReader(read func() (winter, summer int)) { localZone.readOffsets = read }

// readLocalZone releases the lock, which package time takes for a new zone. It waits until the join, because Go reads
// TZ only once, and a program may set that in main.
func readLocalZone() {
	if localZone.readOffsets == nil {
		return
	}

	member.Unlock()
	winter, summer := localZone.readOffsets()
	member.Lock()
	localZone.entry = localZoneName + "#" + lite.Decimal(int(mix(mix(firstPath, uint64(winter)), uint64(summer))>>44))
}

func (a *amendment) addLocalZone() {
	if localZone.entry != "" {
		a.facts = append(a.facts, catalogue.OfLocalZone.Note(localZone.entry, ""))
	}
}

// warnOfOtherLocalZone follows each new fact. The zones matter only once the state has a time in one.
func warnOfOtherLocalZone(f catalogue.Fact) {
	if f.Subject != catalogue.Variable || f.Name != localZoneName || localZone.entry == "" {
		return
	}

	if other := names.EarlierLocalZone(localZone.entry, &upgradeRules); other != "" {
		warnOnce("this copy has another local time zone than an earlier one, and the state has times in time.Local. They show other hours " +
			"here, and equal times may be two keys of a map; give all copies the same TZ, or list " + other + " in dropped: if the change is intended")
	}
}
