package taskqueue

// What a snapshot has in addition after UseDeployRules. Without that call, it is as earlier releases write it.

func (w *writer[V]) rank(r rank) {
	w.byte(byte(r.priority()))
	if w.deployRules || w.gated {
		w.uint(uint64(r.claim()))
	}
}

func (r *restorer[V]) rank() rank {
	priority := int8(r.Byte())
	if r.m.deployRules || r.m.UsesGates() {
		return rankOf(priority, claim(r.Uint(maxClaim)))
	}
	return rankOf(priority, 0)
}

// parts writes for each worker what AppendOffer leaves out, and which main worker it belongs to.
func (w *writer[V]) parts(d *dispatcher[V]) {
	for _, s := range d.sortedSessions() {
		worker := d.workers[s]
		w.uint(uint64(worker.offer.NestedSlots), uint64(worker.part), uint64(worker.main.session))
	}
}

func (r *restorer[V]) parts(d *dispatcher[V]) {
	for _, s := range d.sortedSessions() {
		w := d.workers[s]
		w.offer.NestedSlots = int(r.Uint(maxSlots))
		d.nestedSlots += w.offer.NestedSlots
		number, main := r.Uint32(), d.workers[r.session()]
		if r.Bad() || main == nil || (number == 0) != (main == w) {
			r.Fail()
			return
		}

		if number != 0 {
			_, twice := main.findPart(number)
			r.require(!twice && main.main == main && len(w.parts) == 0)
			main.adopt(w, number)
		}
	}
}

func (w *writer[V]) wishes(m *Machine[V]) {
	w.uint(uint64(len(m.wishes)))
	for i := range m.wishes {
		w.uint(uint64(m.wishes[i].session))
		w.bytes(AppendLimits(nil, &m.wishes[i].limits))
	}
}

func (r *restorer[V]) wishes() {
	for range r.Count(2) {
		s := r.session()
		l, err := ParseLimits(r.Bytes())
		r.require(err == nil)
		r.m.wishes = append(r.m.wishes, wish{s, l.clamped()})
	}
}

func (w *writer[V]) failed(m *Machine[V]) {
	w.uint(m.totalFailed, uint64(len(m.lastFailed)))
	for _, f := range m.lastFailed {
		w.uint(f.Number, uint64(f.At))
		w.text(f.ID)
		w.text(f.Kind)
		w.text(f.Message)
	}
}

func (r *restorer[V]) failed() {
	r.m.totalFailed = r.Uvarint()
	for range r.Uint(MaxTroubles) {
		r.m.lastFailed = append(r.m.lastFailed, Trouble{Number: r.Uvarint(), At: r.time(), ID: r.Text(), Kind: r.Text(), Message: r.Text()})
	}
}
