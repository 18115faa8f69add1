package record

// Claim reserves the names of a connection's temporary destinations for a user. It replaces any
// claim with the same connection ID.
type Claim struct {
	Connection string // connection ID, which starts the name of each temporary destination
	Owner      string // user name
	Released   bool   // the record removes the claim
}

func (c Claim) AppendTo(b []byte) []byte {
	b = appendString(b, c.Connection)
	b = appendString(b, c.Owner)
	return appendFlag(b, c.Released)
}

// ParseClaim decodes a body of TypeClaim.
func ParseClaim(b []byte) (Claim, error) { return (&decoder{b: b}).readClaim() }

func (d *decoder) readClaim() (Claim, error) {
	c := Claim{Connection: d.readString(), Owner: d.readString(), Released: d.readFlag()}
	return c, d.finishRecord("claim")
}

// GroupSelector stores the selector of one consumer of a selector-aware consumer group. It replaces
// any selector with the same ID.
type GroupSelector struct {
	ID       string // unique in the log
	Queue    string // queue name or pattern that the consumer has subscribed to
	Selector string // message selector; "" matches all messages
	Released bool   // the record removes the selector
}

func (s GroupSelector) AppendTo(b []byte) []byte {
	b = appendString(b, s.ID)
	b = appendString(b, s.Queue)
	b = appendString(b, s.Selector)
	return appendFlag(b, s.Released)
}

// ParseGroupSelector decodes a body of TypeGroupSelector.
func ParseGroupSelector(b []byte) (GroupSelector, error) {
	return (&decoder{b: b}).readGroupSelector()
}

func (d *decoder) readGroupSelector() (GroupSelector, error) {
	s := GroupSelector{ID: d.readString(), Queue: d.readString(), Selector: d.readString(), Released: d.readFlag()}
	return s, d.finishRecord("group-selector")
}
