package openwireserver_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
)

// fillTransaction starts a job, and lets it process messages until it has the last one that fits into its transaction.
func fillTransaction(t *testing.T, individualAck bool) (*job, *input) {
	s := serveJobs(t, smallTransactions)
	s.fill(queue("in"), 600)
	j := s.connect().newJob()
	j.individualAck = individualAck
	in := j.open(queue("in"), 10, 100)
	for j.c.collect(); len(in.prefetched) > 1; j.c.collect() {
		j.receive(in)
	}
	require.Less(t, len(in.received), 590)
	return j, in
}

func TestErrorAboutFullTransactionNeedsSilence(t *testing.T) {
	for name, individualAck := range map[string]bool{"range": false, "individual": true} {
		memnet.Run(t, name+", commits", func(t *testing.T) {
			j, in := fillTransaction(t, individualAck)
			synctest.Sleep(29 * time.Second)
			j.receive(in)
			j.commit()
			j.c.waitForErrors()
			require.Empty(t, j.c.errors)
		})
		memnet.Run(t, name+", rolls back", func(t *testing.T) {
			j, _ := fillTransaction(t, individualAck)
			j.rollBack()
			j.c.waitForErrors()
			require.Empty(t, j.c.errors)
		})
		memnet.Run(t, name+", sends and then waits", func(t *testing.T) {
			j, _ := fillTransaction(t, individualAck)
			for range 3 {
				synctest.Sleep(29 * time.Second)
				j.send(1)
			}
			synctest.Sleep(29 * time.Second)
			j.c.newJob().send(1) // another session shows no progress of this one
			j.c.collect()
			require.Empty(t, j.c.errors)

			synctest.Sleep(2 * time.Second)
			j.c.collect()
			require.Len(t, j.c.errors, 1)
			j.c.waitForErrors()
			require.Len(t, j.c.errors, 1)
			j.commit()
		})
	}
}

// The job has emptied its queue just below the limit, so the broker withholds nothing.
func TestSlowJobThatFitsGetsNoError(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, in := fillTransaction(t, false)
		s := serveJobs(t, smallTransactions)
		s.fill(queue("in"), len(in.received))
		j := s.connect().newJob()
		require.Equal(t, len(in.received), j.drain(j.open(queue("in"), 10, 100)))
		j.c.waitForErrors()
		require.Empty(t, j.c.errors)

		s.fill(queue("in"), 10)
		j.c.waitForErrors()
		require.Len(t, j.c.errors, 1)
	})
}
