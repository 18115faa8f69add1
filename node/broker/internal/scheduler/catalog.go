package scheduler

import (
	"cmp"
	"hash/maphash"
	"math"
	"slices"
	"strings"

	"baton/node/broker/destination"
	"baton/store/record"
)

const (
	// catalogBytesMax limits the memory of a catalog. It suffices for two to three million scheduled messages.
	catalogBytesMax = 64 << 20

	// Estimates of the memory in bytes, including spare capacity. A target also needs its name.
	entryBytes  = 20
	pageBytes   = 64
	targetBytes = 152
	linkBytes   = 10 // one element of target.pages

	// pageLength is the number of sequence numbers per page. A search for one queue reads up to a page for each of its messages.
	pageLength = 128
)

// A catalog holds the destinations, the due time and a hash of the ID of scheduled messages, which only the log has
// otherwise. It has exactly the stored messages whose sequence number is below next. The zero value is empty. A catalog
// is not safe for concurrent use.
type catalog struct {
	next  record.Sequence
	count uint64
	bytes int
	pages map[record.Sequence][]catalogEntry // by the first sequence number of the page; sorted by offset

	targets    []target          // a target without messages is unused
	unused     []uint32          // indexes of the unused targets
	byName     map[string]uint32 // indexes of the other targets
	composites map[string]uint32 // the part of byName that has several destinations
}

// A catalogEntry has no pointers, so that the garbage collector need not read the pages.
type catalogEntry struct {
	due    int64  // Unix milliseconds
	target uint32 // index in catalog.targets
	offset uint16 // distance from the first sequence number of the page
	idHash uint16
}

// A target is a value of deliverytime.Plan.To.
type target struct {
	to    string
	count uint64
	// pages has the keys of the pages with its messages, in ascending order, so that a search for one queue reads only
	// those. Up to half of the keys may be outdated.
	pages []record.Sequence
}

// A dueKey identifies a scheduled message, and sorts in the order of delivery.
type dueKey struct {
	due int64 // Unix milliseconds
	seq record.Sequence
}

func (k dueKey) compare(other dueKey) int {
	if k.due != other.due {
		return cmp.Compare(k.due, other.due)
	}
	return cmp.Compare(k.seq, other.seq)
}

// A catalogItem is the part of a scheduled message that a catalog needs.
type catalogItem struct {
	dueKey
	to     string
	idHash uint16
}

func newCatalogItem(seq record.Sequence, m *record.Message) catalogItem {
	plan, _, _ := splitPlan(m) // an unreadable plan has no destination
	return catalogItem{dueKey{m.Deadline, seq}, plan.To, hashID(m.ID)}
}

var idSeed = maphash.MakeSeed()

func hashID(id string) uint16 { return uint16(maphash.String(idSeed, id)) }

func (c *catalog) isFull() bool { return c.bytes >= catalogBytesMax }

// add adds the oldest stored message that the catalog lacks.
func (c *catalog) add(item catalogItem) {
	if c.pages == nil {
		c.pages, c.byName, c.composites = map[record.Sequence][]catalogEntry{}, map[string]uint32{}, map[string]uint32{}
	}
	t, known := c.byName[item.to]
	if !known {
		t = c.addTarget(item.to)
	}
	c.targets[t].count++

	offset := item.seq % pageLength
	if keys := c.targets[t].pages; len(keys) == 0 || keys[len(keys)-1] != item.seq-offset {
		c.targets[t].pages = append(keys, item.seq-offset)
		c.bytes += linkBytes
	}
	page := c.pages[item.seq-offset]
	if page == nil {
		c.bytes += pageBytes
	}
	c.pages[item.seq-offset] = append(page, catalogEntry{item.due, t, uint16(offset), item.idHash})
	c.bytes += entryBytes
	c.count++
	c.next = item.seq + 1
}

func (c *catalog) addTarget(to string) (t uint32) {
	if last := len(c.unused) - 1; last >= 0 {
		t, c.unused = c.unused[last], c.unused[:last]
	} else {
		t = uint32(len(c.targets))
		c.targets = append(c.targets, target{})
	}
	c.targets[t].to = to
	c.byName[to] = t
	if strings.Contains(to, ",") {
		c.composites[to] = t
	}
	c.bytes += targetBytes + len(to)
	return t
}

// remove removes a message, if the catalog has it.
func (c *catalog) remove(seq record.Sequence) {
	offset := seq % pageLength
	page := c.pages[seq-offset]
	i, found := slices.BinarySearchFunc(page, uint16(offset), func(e catalogEntry, offset uint16) int {
		return cmp.Compare(e.offset, offset)
	})
	if !found {
		return
	}
	t := page[i].target
	c.bytes -= entryBytes
	c.count--

	if i == 0 { // messages usually leave in order
		page = page[1:]
	} else {
		page = slices.Delete(page, i, i+1)
	}
	if isPowerOfTwo := len(page)&(len(page)-1) == 0; isPowerOfTwo {
		page = slices.Clone(page) // frees the memory of the removed entries
	}
	c.pages[seq-offset] = page
	if len(page) == 0 {
		delete(c.pages, seq-offset)
		c.bytes -= pageBytes
	}
	c.releaseTarget(t)
	if c.count == 0 {
		*c = catalog{next: c.next} // frees the maps and the unused targets
	}
}

// releaseTarget updates a target after one of its messages has left the pages.
func (c *catalog) releaseTarget(t uint32) {
	c.targets[t].count--
	if keys := c.targets[t].pages; uint64(len(keys)) > 2*c.targets[t].count {
		isOutdated := func(first record.Sequence) bool {
			return !slices.ContainsFunc(c.pages[first], func(e catalogEntry) bool { return e.target == t })
		}
		c.targets[t].pages = slices.Clone(slices.DeleteFunc(keys, isOutdated))
		c.bytes -= linkBytes * (len(keys) - len(c.targets[t].pages))
	}
	if c.targets[t].count > 0 {
		return
	}
	to := c.targets[t].to
	delete(c.byName, to)
	delete(c.composites, to)
	c.targets[t] = target{}
	c.unused = append(c.unused, t)
	c.bytes -= targetBytes + len(to)
}

// A Reach selects scheduled messages by their destinations. The zero value selects all.
type Reach struct {
	Queue  string // a queue that the message goes to
	Alone  bool   // selects the messages whose only destination is Queue
	Shared bool   // selects the messages that go to Queue and to other destinations
}

// Including returns the reach of all messages that go to a queue, or of all messages if queue is "".
func Including(queue string) Reach { return Reach{Queue: queue, Alone: true, Shared: true} }

// selects reports whether r selects the messages with a value of deliverytime.Plan.To.
func (r Reach) selects(to string) bool {
	if r.Queue == "" {
		return true
	}
	if !strings.Contains(to, r.Queue) { // avoids the cost of parsing
		return false
	}
	list, err := destination.Parse(to)
	if err != nil || !slices.Contains(list, destination.QueueNamed(r.Queue)) {
		return false
	}
	if len(list) == 1 {
		return r.Alone
	}
	return r.Shared
}

// selectTargets returns for each target whether r selects it, and a part of c.pages that has all selected messages. It
// returns nil if r selects no target.
func (c *catalog) selectTargets(r Reach) (selected []bool, pages map[record.Sequence][]catalogEntry) {
	if r.Queue == "" {
		for _, target := range c.targets {
			selected = append(selected, target.count > 0)
		}
		return selected, c.pages
	}
	consider := func(to string, t uint32) {
		if !r.selects(to) {
			return
		}
		if selected == nil {
			selected, pages = make([]bool, len(c.targets)), map[record.Sequence][]catalogEntry{}
		}
		selected[t] = true
		for _, first := range c.targets[t].pages {
			pages[first] = c.pages[first]
		}
	}
	to := destination.QueueNamed(r.Queue).String()
	if t, found := c.byName[to]; found {
		consider(to, t)
	}
	for to, t := range c.composites {
		consider(to, t)
	}
	return selected, pages
}

// find returns the messages that may match a filter, in ascending order. The result is exact unless the filter has an ID.
func (c *catalog) find(filter Filter) (found []record.Sequence) {
	selected, pages := c.selectTargets(filter.reach())
	if selected == nil {
		return nil
	}
	idHash := hashID(filter.ID)
	for first, page := range pages {
		for _, e := range page {
			if selected[e.target] && (filter.ID == "" || e.idHash == idHash) && filter.includesDue(e.due) {
				found = append(found, first+record.Sequence(e.offset))
			}
		}
	}
	slices.Sort(found)
	return found
}

// findIDs returns the messages that may have one of the IDs, in ascending order.
func (c *catalog) findIDs(ids map[string]bool) (found []record.Sequence) {
	var hashes [math.MaxUint16 + 1]bool
	for id := range ids {
		hashes[hashID(id)] = true
	}
	for first, page := range c.pages {
		for _, e := range page {
			if hashes[e.idHash] {
				found = append(found, first+record.Sequence(e.offset))
			}
		}
	}
	slices.Sort(found)
	return found
}

// earliest returns the first n selected messages that follow a key, in the order of delivery. n must be positive.
func (c *catalog) earliest(r Reach, after dueKey, n int) (keys []dueKey) {
	selected, pages := c.selectTargets(r)
	if selected == nil {
		return nil
	}
	trimmed := false // keys begins with the n earliest of the keys that were seen before the last trim
	trim := func() {
		slices.SortFunc(keys, dueKey.compare)
		keys, trimmed = keys[:min(n, len(keys))], true
	}
	for first, page := range pages {
		for _, e := range page {
			key := dueKey{e.due, first + record.Sequence(e.offset)}
			if !selected[e.target] || key.compare(after) <= 0 || (trimmed && key.compare(keys[n-1]) > 0) {
				continue
			}
			keys = append(keys, key)
			if len(keys) == 2*n {
				trim()
			}
		}
	}
	trim()
	return keys
}

// A Total counts the scheduled messages that have the same destinations.
type Total struct {
	To    string // see deliverytime.Plan.To
	Count uint64
	Next  int64 // time of the next delivery, in Unix milliseconds
}

// totals counts the selected messages. The result has no particular order.
func (c *catalog) totals(r Reach) (list []Total) {
	selected, pages := c.selectTargets(r)
	if selected == nil {
		return nil
	}
	next := make([]int64, len(c.targets))
	for _, page := range pages {
		for _, e := range page {
			if next[e.target] == 0 || e.due < next[e.target] {
				next[e.target] = e.due
			}
		}
	}
	for t, target := range c.targets {
		if selected[t] {
			list = append(list, Total{target.to, target.count, next[t]})
		}
	}
	return list
}
