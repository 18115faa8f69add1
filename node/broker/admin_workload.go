package broker

import (
	"sync"
	"sync/atomic"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/admin/problem"
	"baton/node/broker/destination"
)

// workloadRecord holds the inputs of the problem list that are not part of the queue statistics.
type workloadRecord struct {
	stalled  atomic.Pointer[[]adminapi.Symptom] // result of the last stall check
	blocking sync.Map                           // the keys are the *topicSubscriber values that have blocked a producer

	mu     sync.Mutex
	losses problem.LossLog
}

// Workload returns a sample for the problem list. The caller adds the queues from [Admin.Snapshot].
// Call it periodically, because it also removes outdated records.
func (a *Admin) Workload() problem.Workload {
	r := &a.b.workload
	w := problem.Workload{Prepared: a.Prepared()}
	if list := r.stalled.Load(); list != nil {
		w.Stalled = *list
	}
	for key := range r.blocking.Range {
		sub := key.(*topicSubscriber)
		sub.d.mu.Lock()
		if len(sub.d.waiters) == 0 || sub.d.dropped {
			r.blocking.Delete(key)
		} else {
			w.Blocking = append(w.Blocking, adminapi.Symptom{Kind: string(problem.TopicBlocked), Name: sub.listedName(), Remote: sub.session.address})
		}
		sub.d.mu.Unlock()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	w.Losses = r.losses.Recent(a.b.cfg.Now())
	return w
}

func (r *workloadRecord) addLoss(now time.Time, x problem.Loss) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.losses.Add(now, x)
}

// recordLoss records a message that was dead-lettered, or rejected and discarded.
func (x *deadMessage) recordLoss() {
	loss := problem.Loss{Kind: problem.DeadLettering, Name: destination.Label(x.d.name), Reason: x.Brief}
	if !x.discarded {
		loss.Target = x.target
	} else if x.Expired() {
		return // dropping expired messages is routine
	}
	x.d.b.workload.addLoss(x.d.b.cfg.Now(), loss)
}
