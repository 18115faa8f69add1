package admin

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"baton/node/adminapi"
	"baton/node/auth"
)

// handleSchedules lists scheduled messages. Reading their bodies requires the same role as browsing
// a queue.
func (s *Server) handleSchedules(w http.ResponseWriter, r *http.Request, queue string) {
	limit, body, err := queryPage(r, 0)
	if err != nil {
		badRequest(w, "%v", err)
		return
	}
	if body > 0 && !s.checkRole(w, r, auth.Operate) {
		return
	}
	q := r.URL.Query()
	page, err := s.cfg.Operator.Schedules(adminapi.ListSchedules{
		Queue: queue,
		After: q.Get("after"),
		Limit: limit,
		Body:  body,
	})
	page.Schedules = nonNil(page.Schedules)
	writeResult(w, page, err)
}

func (s *Server) handleRemoveSchedules(w http.ResponseWriter, r *http.Request, queue string) {
	q := r.URL.Query()
	from, fromErr := queryMillis(r, "from")
	until, untilErr := queryMillis(r, "until")
	if err := errors.Join(fromErr, untilErr); err != nil {
		badRequest(w, "%v", err)
		return
	}
	filter := adminapi.ScheduleFilter{
		ID:    q.Get("id"),
		Queue: queue,
		From:  from,
		Until: until,
		All:   q.Get("all") == "true",
	}
	if !filter.Valid() {
		badRequest(w, "select scheduled messages either with all=true or with the filters id, queue, from and until")
		return
	}
	removed, err := s.operatorFor(w, r).RemoveSchedules(r.Context(), filter)
	auditCount(w, uint64(removed))
	writeResult(w, adminapi.Deleted{Deleted: removed}, err)
}

// handleDeleteScheduleSet deletes scheduled messages by their IDs. The request gets one audit entry, so that a large set
// does not displace all other entries. The node's log names each ID.
func (s *Server) handleDeleteScheduleSet(w http.ResponseWriter, r *http.Request) {
	var set adminapi.ScheduleSet
	if !decodeBody(w, r, adminapi.MoveMax, &set) {
		return
	}
	auditDetail(w, "ids="+truncateText(strings.Join(set.IDs, ","), auditedNamesMax))
	if err := checkScheduleIDs(set.IDs); err != nil {
		badRequest(w, "%v", err)
		return
	}
	removed, err := s.cfg.Operator.RemoveScheduleSet(r.Context(), set.IDs)
	result := adminapi.ScheduleSetResult{Missing: []string{}}
	for i, id := range set.IDs {
		result.Deleted += removed[id]
		if removed[id] == 0 {
			result.Missing = append(result.Missing, id)
		}
		log := partLog{server: s, request: r, part: i + 1}
		log.record("unschedule", "id="+id, new(uint64(removed[id])), err)
	}
	auditCount(w, uint64(result.Deleted))
	writeResult(w, result, err)
}

// checkScheduleIDs returns an error unless the IDs are valid for an [adminapi.ScheduleSet].
func checkScheduleIDs(ids []string) error {
	if len(ids) == 0 || len(ids) > adminapi.ScheduleSetMax {
		return fmt.Errorf("the field ids must list 1 to %d IDs", adminapi.ScheduleSetMax)
	}
	seen := map[string]bool{}
	for _, id := range ids {
		switch {
		case id == "":
			return errors.New("the field ids has an empty ID")
		case seen[id]:
			return fmt.Errorf("ID %.200q is listed twice", id)
		}
		seen[id] = true
	}
	return nil
}

// queryMillis parses a query parameter in Unix milliseconds. It returns 0 if the parameter is
// absent. It refuses a time before 1973 or after 9999, which is probably in another unit.
func queryMillis(r *http.Request, name string) (int64, error) {
	const (
		earliest = 100_000_000_000 // 1973 in milliseconds, and the year 5138 in seconds
		latest   = 253_402_300_799_999
	)
	text := r.URL.Query().Get(name)
	if text == "" {
		return 0, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < earliest || n > latest {
		return 0, fmt.Errorf("invalid %s %q: expected Unix time in milliseconds, not seconds, from the year 1973 to 9999", name, text)
	}
	return n, nil
}
