package differential

import (
	"fmt"
	"slices"
	"strings"
)

// An xaProgram is the generator's view of a worker that copies messages from queueA to queueB.
type xaProgram struct {
	*generator
	worker    *connection
	manager   *connection // a recovery manager
	available int         // messages that the worker can receive
	prepared  []branch
	branches  int
}

// A branch is one XA transaction of the worker.
type branch struct {
	qualifier string
	received  int
}

func (b branch) xid() fields { return fields{"global": scope, "branch": b.qualifier} }

// workInXA builds a program in which a worker uses XA transactions. It leaves some of them prepared, and a
// recovery manager decides those while the worker continues.
func (g *generator) workInXA() {
	g.topology = oneQueue
	g.queues = []string{queueA, queueB}
	g.persistence = pick(g, "true", "true", "true", "false")
	p := &xaProgram{
		generator: g,
		worker:    &connection{name: "worker", protocol: overJMS},
		manager:   &connection{name: "manager", protocol: overJMS, source: source{anyOrder: true}},
		available: 5 + g.IntN(6),
	}
	producer := g.newClient("producer")
	for range p.available {
		g.add(producer, "send", g.plainMessage(producer, queueA))
	}
	connect := fields{"ack": "xa"}
	g.maybe(70, connect, "other-process", "true")
	g.add(p.manager, "connect", connect)
	p.startWorker()
	restarts := g.chance(35) // the worker restarts whenever it leaves a transaction undecided
	for range 3 + g.IntN(4) {
		before := len(p.prepared)
		p.transact()
		restart := restarts && len(p.prepared) > before || g.chance(10)
		if len(p.prepared) > 0 && g.chance(75) {
			p.recoverOne()
		}
		if restart {
			g.add(p.worker, "disconnect", fields{})
			p.startWorker()
		}
	}
	g.add(p.worker, "disconnect", fields{})
	for len(p.prepared) > 0 {
		p.recoverOne()
	}
	g.add(p.manager, "xa-recover", fields{"global": scope})
	g.unordered = true
	auditor := g.newClientOver(overJMS, "browser")
	for _, queue := range g.queues {
		g.add(auditor, "browse", fields{"destination": queue, "audit": "true"})
	}
	g.finish()
}

func (p *xaProgram) startWorker() {
	p.add(p.worker, "connect", fields{"ack": "xa"})
	p.listen(p.worker, queueA)
}

// transact runs one transaction of the worker.
func (p *xaProgram) transact() {
	p.branches++
	b := branch{
		qualifier: fmt.Sprint("branch", p.branches),
		received:  min(p.available, pick(p.generator, 0, 1, 1, 1, 2)),
	}
	p.add(p.worker, "xa-start", b.xid())
	if b.received > 0 {
		count := fmt.Sprint(b.received)
		p.add(p.worker, "receive", fields{"limit": count, "at-least": count})
		p.available -= b.received
	}
	if b.received == 0 || p.chance(70) {
		p.add(p.worker, "send", p.plainMessage(p.worker, queueB))
	}
	p.add(p.worker, "xa-end", b.xid())

	ending := pick(p.generator, "one phase", "rollback", "two phases", "two phases", "prepared rollback",
		"undecided", "undecided", "undecided")
	if ending != "one phase" && ending != "rollback" {
		p.add(p.worker, "xa-prepare", b.xid())
	}
	switch ending {
	case "one phase":
		args := b.xid()
		args["one-phase"] = "true"
		p.add(p.worker, "xa-commit", args)
	case "two phases":
		p.add(p.worker, "xa-commit", b.xid())
	case "rollback", "prepared rollback":
		p.add(p.worker, "xa-rollback", b.xid())
		p.available += b.received
	case "undecided":
		p.prepared = append(p.prepared, b)
	}
}

// recoverOne lets the manager list the prepared transactions and decide one of them.
func (p *xaProgram) recoverOne() {
	i := p.IntN(len(p.prepared))
	b := p.prepared[i]
	p.prepared = slices.Delete(p.prepared, i, i+1)
	p.add(p.manager, "xa-recover", fields{"global": scope})
	p.add(p.manager, pick(p.generator, "xa-commit", "xa-rollback", "xa-rollback"), b.xid())
}

func (s step) isAudit() bool { return s.args["audit"] != "" }

// auditXA checks that the queues of an XA program hold exactly the messages that its committed transactions
// imply. ActiveMQ is no reference for this, because it can lose or repeat a message if the worker continues
// after an undecided transaction. In a result, the field activeMQ holds the expected messages.
func auditXA(steps []step, results []result) (violations []difference) {
	if !slices.ContainsFunc(steps, step.isAudit) {
		return nil
	}
	queues := map[string][]string{}
	sent := map[string][]string{}     // by branch
	received := map[string][]string{} // by branch
	current := ""
	for i, r := range results {
		s := steps[i]
		violation := difference{step: i, field: "XA audit"}
		switch {
		case s.isAudit():
			violation.activeMQ = strings.Join(slices.Sorted(slices.Values(queues[s.args["destination"]])), " ")
			violation.baton = strings.Join(r.labels(), " ")
		case r.outcome != "ok":
		case s.op == "xa-start":
			current = s.args["branch"]
		case s.op == "send" && s.client == "producer":
			queues[queueA] = append(queues[queueA], labelOf(s.args))
		case s.op == "send":
			sent[current] = append(sent[current], labelOf(s.args))
		case s.op == "receive" && s.client == "worker":
			received[current] = append(received[current], r.labels()...)
		case s.op == "xa-commit":
			committed := s.args["branch"]
			queues[queueB] = append(queues[queueB], sent[committed]...)
			for _, label := range received[committed] {
				if !slices.Contains(queues[queueA], label) {
					violation.baton = "a second commit of " + label
				}
				queues[queueA] = slices.DeleteFunc(queues[queueA], func(other string) bool { return other == label })
			}
		}
		if violation.activeMQ != violation.baton {
			violations = append(violations, violation)
		}
	}
	return violations
}

// followsUndecidedBranch reports whether the worker has received messages in a transaction, has left that
// transaction undecided, and has then started another one on the same connection.
func (d difference) followsUndecidedBranch() bool {
	undecided := false
	for _, s := range d.steps[:d.step+1] {
		if s.client != "worker" {
			continue
		}
		switch s.op {
		case "receive":
			undecided = true
		case "xa-commit", "xa-rollback", "disconnect":
			undecided = false
		case "xa-start":
			if undecided {
				return true
			}
		}
	}
	return false
}
