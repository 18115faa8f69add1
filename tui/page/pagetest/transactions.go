package pagetest

import (
	"context"
	"fmt"

	"baton/node/adminapi"
)

// Transactions implements [page.Queues].
func (q *Queues) Transactions(context.Context) ([]adminapi.Transaction, error) {
	return []adminapi.Transaction{{ID: "1:aa:01", Sends: 3}, {ID: "1:bb:02", Login: "billing", Acks: 1}}, q.Err
}

// ResolveTransaction implements [page.Queues].
func (q *Queues) ResolveTransaction(_ context.Context, id string, commit bool) error {
	q.Calls = append(q.Calls, fmt.Sprintf("resolve %s commit=%t", id, commit))
	return q.Err
}
