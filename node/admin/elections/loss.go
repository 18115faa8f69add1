package elections

import (
	"context"
	"fmt"
	"time"

	"baton/node/adminapi"
	"baton/store/record"
)

// findLossStart returns the time of the last committed batch in the chosen log, or zero if this node does not know it.
// A later batch is no bound, because an isolated leader appends batches while its successor confirms messages.
func (e Elections) findLossStart(ctx context.Context, r *recovery) time.Time {
	offer := r.offers[r.chosen]
	switch {
	case !e.CommitsNeedQuorum():
	case offer.Salvage:
		for _, log := range r.running[r.chosen].Storage.Logs {
			if parseLogEnd(log.IntactUpTo) == offer.End {
				return log.CommitTime
			}
		}
	case r.chosen == e.Node:
		ctx, cancel := context.WithTimeout(ctx, e.Timeout/2) // leaves time for the write to ZooKeeper
		defer cancel()
		written, _ := e.CommitTime(ctx) // after an error, the time is that of an earlier batch, or zero
		return written
	}
	return time.Time{}
}

// summarize returns the record of the recovery. newest is the highest known end of any log.
func (r *recovery) summarize(newest record.LogEnd) adminapi.ForcedRecovery {
	end := r.offers[r.chosen].End
	summary := adminapi.ForcedRecovery{
		Epoch:     uint64(r.next.Epoch),
		At:        r.at.UTC(),
		Source:    r.chosen,
		End:       recoveryLogEnd(end),
		Lost:      r.next.Forced.Lost,
		Loss:      adminapi.LossPossible,
		LossSince: r.lossSince.UTC(),
	}
	hasLostNodes := len(summary.Lost) > 0 // they may have elected another leader
	switch {
	case r.running[r.chosen].Role == adminapi.RoleLeader && !hasLostNodes:
		summary.Loss = adminapi.LossNone
		summary.LossSince = time.Time{}
	case end.Before(newest):
		summary.Loss = adminapi.LossKnown
	}
	return summary
}

// describeLoss describes the data that a recovery loses. newest is the highest known end of any log, and down lists the
// members that are not running.
func describeLoss(r adminapi.ForcedRecovery, newest record.LogEnd, down []string) string {
	var span string
	if r.LossSpan() != "" {
		span = "\nAny message that is lost so far was confirmed " + r.LossSpan() + "."
	}
	if len(r.Lost) > 0 && span != "" {
		span += "\nIf the lost nodes still serve clients, all that they confirm later is lost too."
	}
	switch {
	case r.Loss == adminapi.LossNone:
		return "No confirmed message is lost: " + r.Source + " is the current leader."
	case r.Loss == adminapi.LossKnown:
		size := ""
		end := record.Position(r.End.Position)
		if span == "" && newest.Position > end && newest.Position != record.UnknownPosition {
			size = fmt.Sprintf(" (%d bytes of log)", newest.Position-end)
		}
		return fmt.Sprintf("Messages stored after this position are LOST, up to at least %v%s.%s\n"+
			"Messages acknowledged by consumers in that range are delivered again.", newest, size, span)
	case len(r.Lost) > 0:
		return "No loss is known. Messages that were stored only on the lost nodes would be LOST." + span
	case len(down) > 0:
		return "No loss is known. A node that is down may hold later messages, and those would be LOST." + span
	}
	return "No loss is known. Messages that were stored only on a replaced disk would be LOST." + span
}
