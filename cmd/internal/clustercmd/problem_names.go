package clustercmd

import (
	"baton/node/broker/destination"
	"baton/node/health"
	"baton/node/pkg/escape"
)

// escapeProblemNames converts the names in problems to arguments, for JSON output.
func escapeProblemNames(problems []health.Problem) {
	for i := range problems {
		p := &problems[i]
		p.Client, p.Origin = escape.Argument(p.Client), destination.EscapeQueue(p.Origin)
		switch p.Object {
		case health.OnQueue:
			p.Name = destination.EscapeQueue(p.Name)
		case health.OnTopic:
			p.Name = escape.Name(p.Name)
		case health.OnClient, health.OnTransaction:
			p.Name = escape.Argument(p.Name)
		}
	}
}
