package stompserver_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"baton/node/auth"
	"baton/node/broker/brokertest"
	"baton/node/protocol/stompserver/stomptest"
)

// BenchmarkReconnect measures how long a new leader takes to log in a thousand clients and confirm
// one message from each. It compares no authentication, generated passwords and a user-chosen
// password. The variants alternate and the best time of each is reported, so the ratios hold on a
// busy machine.
func BenchmarkReconnect(b *testing.B) {
	own, err := auth.HashPassword("a passcode of my own")
	if err != nil {
		b.Fatal(err)
	}
	made := newUsers(b, auth.Entry{Name: "a", Send: []string{"/queue/>"}})
	chosen := newUsers(b, auth.Entry{Name: "a"})
	chosen.kept, chosen.passcode = own, "a passcode of my own"
	chosen.write(auth.Entry{Name: "a", Send: []string{"/queue/>"}})
	best := [3]time.Duration{time.Hour, time.Hour, time.Hour}
	for b.Loop() {
		for i, u := range []*users{nil, made, chosen} {
			best[i] = min(best[i], reconnectAll(b, u))
		}
	}
	b.ReportMetric(float64(best[0].Milliseconds()), "ms-open")
	b.ReportMetric(float64(best[1])/float64(best[0]), "logins/open")
	b.ReportMetric(float64(best[2])/float64(best[0]), "chosen/open")
}

// reconnectAll connects all clients at once to a newly started server.
func reconnectAll(b *testing.B, u *users) time.Duration {
	b.StopTimer()
	defer b.StartTimer()
	var headers string
	change := func(*config) {}
	if u != nil {
		gate, err := auth.Open(u.path, nil) // starts with an empty login cache
		if err != nil {
			b.Fatal(err)
		}
		change = func(c *config) { c.Users = gate }
		headers = "login:a\npasscode:" + u.passcode + "\n"
	}
	s, address := startServer(b, brokertest.NewLog(), change)
	defer s.Close("end of the round")
	var all sync.WaitGroup
	failed := make(chan error, 1)
	begin := time.Now()
	for range 1000 {
		all.Go(func() {
			if err := sendOne(address, headers); err != nil {
				select {
				case failed <- err:
				default:
				}
			}
		})
	}
	all.Wait()
	took := time.Since(begin)
	select {
	case err := <-failed:
		b.Fatal(err)
	default:
	}
	return took
}

func sendOne(address, headers string) error {
	c, err := stomptest.Dial([]string{address}, strings.FieldsFunc(headers, func(r rune) bool { return r == '\n' })...)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.Request("SEND", "hello", "destination:/queue/q")
}
