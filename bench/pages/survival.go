package main

import (
	"errors"
	"fmt"
)

// surviveOff is the side of DistGear without checkpoints.
const surviveOff = "survive-off"

// survivalCost returns a line of a table with the speed as a percentage of that without checkpoints.
// The ratios of other tables are too coarse for it.
func (p *page) survivalCost(row, what string) (string, error) {
	on, onErr := p.figure(row, "")
	off, offErr := p.sideFigure(row, "", surviveOff)

	speed := "–"
	if on.missing == "" && off.missing == "" {
		share := off.value / on.value
		if on.unit == "1/s" {
			share = 1 / share
		}
		speed = fmt.Sprintf("%.0f %%", 100*share)
	}
	return tableLine(what, on.String(), off.String(), speed), errors.Join(onErr, offErr)
}
