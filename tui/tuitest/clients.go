package tuitest

import (
	"baton/node/adminapi/failover"
	"baton/tui/data"
)

// ClientImpact returns a demo in which three applications were connected during the last failover.
func ClientImpact() *data.Snapshot {
	s := TwoFailovers()
	count := func(accuracy failover.Accuracy, n uint64) failover.Count {
		return failover.Count{Accuracy: accuracy, Value: &n}
	}
	none := failover.Count{Accuracy: failover.NotApplicable}
	tasks := []string{"/queue/tasks"}
	orders := []string{"/queue/orders"}
	s.Failovers[1].Clients = &failover.Impact{
		Connected: 5,
		Returned:  4,
		SlowestMS: 1240,
		Clients: []failover.ClientImpact{
			{
				Protocol:    "STOMP",
				Remote:      "127.0.0.1:40112",
				SendsTo:     tasks,
				Risks:       []string{"unconfirmed-sends", "no-heartbeats"},
				Uncertain:   true,
				Resent:      none,
				Redelivered: none,
			},
			{
				Protocol:    "STOMP",
				Remote:      "127.0.0.1:40110",
				SendsTo:     tasks,
				Risks:       []string{"no-dedup-id"},
				Uncertain:   true,
				Returned:    true,
				ReconnectMS: new(1240.0),
				Resent:      failover.Count{Accuracy: failover.Unknown},
				Redelivered: none,
			},
			{
				Name:         "billing-7",
				Protocol:     "OpenWire",
				Remote:       "127.0.0.1:40114",
				ReceivesFrom: tasks,
				Returned:     true,
				ReconnectMS:  new(160.0),
				Resent:       none,
				Redelivered:  count(failover.AtMost, 12),
			},
			{
				Name:        "demo producer 1",
				Protocol:    "STOMP",
				Remote:      "127.0.0.1:40002",
				SendsTo:     orders,
				Load:        true,
				Uncertain:   true,
				Returned:    true,
				ReconnectMS: new(80.0),
				Resent:      count(failover.AtLeast, 2),
				Redelivered: none,
			},
			{
				Name:         "demo consumer 1",
				Protocol:     "STOMP",
				Remote:       "127.0.0.1:40004",
				ReceivesFrom: orders,
				Load:         true,
				Uncertain:    true,
				Returned:     true,
				ReconnectMS:  new(78.0),
				Resent:       none,
				Redelivered:  count(failover.Exact, 0),
			},
		},
	}
	return s
}
