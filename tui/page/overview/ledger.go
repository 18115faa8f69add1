package overview

import (
	"baton/tui/component"
	"baton/tui/style"
)

// ledgerLine returns the load generator's message counts on one line.
func (v view) ledgerLine(w int) string {
	l := v.s.Ledger
	t := v.t
	lost := t.Paint(style.Good, t.Glyphs.OK+" LOST 0")
	if l.Lost > 0 {
		lost = t.Paint(style.Bad, t.Glyphs.Down+" LOST "+component.Grouped(l.Lost))
	}
	count := func(name string, n uint64, bad style.Role) string {
		s := name + " " + component.Grouped(n)
		if n > 0 && bad != style.Text {
			return t.Paint(bad, s)
		}
		return s
	}
	head := t.Paint(style.Accent, " load") + " " + formatRate(l.Rate)
	sent, got, recv := count("sent", l.Sent, style.Text), count("confirmed", l.Receipted, style.Text), count("received", l.Received, style.Text)
	dup, doubt := count("dup", l.Duplicates, style.Warn), count("in doubt", l.InDoubt, style.Warn)
	order := count("out of order", l.OutOfOrder, style.Warn)
	const gap = "   "
	return component.Fit(w,
		head+gap+sent+gap+got+gap+recv+gap+lost+gap+count("duplicates", l.Duplicates, style.Warn)+gap+order+gap+doubt,
		head+"  "+sent+"  "+got+"  "+recv+"  "+lost+"  "+dup+"  "+doubt,
		head+"  "+sent+"  "+got+"  "+recv+"  "+lost+"  "+dup,
		head+" "+sent+" "+lost+" "+dup, lost)
}
