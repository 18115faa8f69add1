// Package clustertest is a fake of the baton executable, for testing startup, faults and health
// checks without a real broker. It accepts the real flags for running a node or ZooKeeper.
//
// The fake node that holds a file lock in a shared directory is the leader. A shared journal file
// takes the place of replication. Each node pings ZooKeeper and its leader through the configured
// addresses, so its status reflects partitions.
package clustertest

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"hash/fnv"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"baton/cmd/batontest"
	"baton/demo/supervisor"
	"baton/node/adminapi"
	"baton/node/client/clienttest"
	"baton/node/listener"
	"baton/node/pkg/sleep"
	"baton/repl/quorum"
	"baton/store/sysdep"
)

// Env names the environment variable that makes a test binary act as the fake. TestMain must call
// [Main] if it is set. Its value is a comma-separated list of simulated defects:
//
//   - die: node n2 fails at startup.
//   - forget: a new leader loses the messages of the previous one.
//   - diverge: node n3 reports a different log hash.
//   - mute: the nodes never serve the admin API.
//   - hold: the first leader delivers no messages.
const Env = "BATON_TEST_CLUSTER"

// Main runs the subcommand in args and returns its exit code.
func Main(args []string) int {
	var err error
	switch command := args[0] + " " + args[1]; command {
	case "dev zookeeper":
		err = runZooKeeper(args[2:])
	case "node run":
		err = runNode(args[2:])
	default:
		err = fmt.Errorf("unknown subcommand %q", command)
	}
	if err != nil {
		fmt.Fprintln(os.Stdout, err) // the supervisor captures stdout as the process log
		return 1
	}
	return 0
}

func hasDefect(name string) bool {
	return slices.Contains(strings.Split(os.Getenv(Env), ","), name)
}

func notifySIGTERM() <-chan os.Signal {
	ch := make(chan os.Signal, 1)
	signal.Notify(ch, syscall.SIGTERM)
	return ch
}

// serveEcho starts a TCP echo server, which responds to ping.
func serveEcho(addr string) error {
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	go func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			go func() {
				io.Copy(c, c)
				c.Close()
			}()
		}
	}()
	return nil
}

// ping reports whether the echo server at addr responds in time.
func ping(addr string) bool {
	c, err := net.DialTimeout("tcp", addr, 200*time.Millisecond)
	if err != nil {
		return false
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(200 * time.Millisecond))
	c.Write([]byte("x"))
	_, err = io.ReadFull(c, make([]byte, 1))
	return err == nil
}

// runZooKeeper runs an echo server in place of ZooKeeper, until SIGTERM or the exit of the parent process.
func runZooKeeper(args []string) error {
	fs := flag.NewFlagSet("zk", flag.ContinueOnError)
	listen := fs.String("listen", "", "")
	fs.String("data-dir", "", "")
	fs.String("tick-time", "", "")
	fd := fs.Int("parent-fd", 0, "")
	if err := fs.Parse(args); err != nil {
		return err
	}
	parentGone, err := supervisor.WatchParent(*fd)
	if err != nil {
		return err
	}
	if err := serveEcho(*listen); err != nil {
		return err
	}
	select {
	case <-parentGone:
	case <-notifySIGTERM():
	}
	return nil
}

type node struct {
	id, shared, zk string
	addresses      listener.Addresses
	replicas       int
	via            map[string]string
	zkUp, linkUp   atomic.Bool
	started        time.Time
	release        chan struct{} // signals a request to transfer leadership

	mu     sync.Mutex
	events []adminapi.Event
	server *clienttest.Server
	epoch  uint64 // epoch in which this node last led
}

// watchPowerLoss kills the process when the disk fault file signals a power loss.
func watchPowerLoss(file string) {
	readPowerLoss := func() string {
		var faults struct {
			PowerLoss string `json:"power_loss"`
		}
		b, _ := os.ReadFile(file) // a missing file selects no faults
		_ = json.Unmarshal(b, &faults)
		return faults.PowerLoss
	}
	initial := readPowerLoss()
	for {
		if current := readPowerLoss(); current != "" && current != initial {
			self, _ := os.FindProcess(os.Getpid())
			_ = self.Kill()
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// runNode runs a fake node until SIGTERM or the exit of the parent process. It accepts the flags that
// the demo passes to a real node, and ignores those that it does not need.
func runNode(args []string) error {
	n := &node{via: map[string]string{}, release: make(chan struct{}, 1), started: time.Now()}
	flags, err := n.parseFlags(args)
	if err != nil {
		return err
	}
	if hasDefect("die") && n.id == "n2" {
		return fmt.Errorf("cannot open the store")
	}
	for pair := range strings.SplitSeq(flags.replVia, ",") {
		if to, addr, ok := strings.Cut(pair, "="); ok {
			n.via[to] = addr
		}
	}
	parentGone, err := supervisor.WatchParent(flags.parentFD)
	if err != nil {
		return err
	}
	n.shared = filepath.Join(filepath.Dir(flags.dataDir), "shared")
	if err := os.MkdirAll(n.shared, 0o700); err != nil {
		return err
	}
	if err := n.startListeners(); err != nil {
		return err
	}

	n.addEvent(adminapi.KindStarted, 0, nil)
	go n.runPings()
	go watchPowerLoss(flags.faultFile)
	failed := make(chan error, 1)
	go func() { failed <- n.runElections() }()
	select {
	case <-parentGone:
	case <-notifySIGTERM():
	case err := <-failed:
		return fmt.Errorf("lead: %w", err)
	}
	return nil
}

// startListeners serves the replication port and, unless the node has the defect "mute", the admin API.
func (n *node) startListeners() error {
	if err := serveEcho(n.addresses[listener.Repl]); err != nil {
		return err
	}
	if !hasDefect("mute") {
		ln, err := net.Listen("tcp", n.addresses[listener.Admin])
		if err != nil {
			return err
		}
		go http.Serve(ln, n.adminHandler())
	}
	return nil
}

// nodeFlags holds the flags that a fake node needs only at startup.
type nodeFlags struct {
	dataDir   string
	faultFile string
	replVia   string // comma-separated routes of the form node=address
	parentFD  int
}

// parseFlags stores the ID, the addresses and the replica count in n, and returns the other flags that a
// fake node needs.
func (n *node) parseFlags(args []string) (nodeFlags, error) {
	var flags nodeFlags
	fs := flag.NewFlagSet("node", flag.ContinueOnError)
	fs.StringVar(&n.id, "id", "", "")
	fs.StringVar(&flags.dataDir, "data-dir", "", "")
	fs.StringVar(&n.zk, "zk", "", "")
	fs.Func("zk-via", "", func(route string) error {
		server, proxy, _ := strings.Cut(route, "=")
		n.zk = strings.Replace(n.zk, server, proxy, 1)
		return nil
	})
	fs.String("zk-path", "", "")
	fs.IntVar(&n.replicas, "replicas", 0, "")
	fs.String("sync", "", "")
	for _, id := range listener.All() {
		fs.StringVar(&n.addresses[id], id.ListenKey(), "", "")
	}
	fs.String("log-format", "", "")
	fs.StringVar(&flags.faultFile, "disk-drill", "", "")
	fs.String("zk-session-timeout", "", "")
	fs.String("election-timeout", "", "")
	fs.StringVar(&flags.replVia, "repl-via", "", "")
	fs.IntVar(&flags.parentFD, "parent-fd", 0, "")
	err := fs.Parse(args)
	return flags, err
}

func (n *node) addEvent(kind string, epoch uint64, fields map[string]string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.events = append(n.events, adminapi.Event{
		Seq:    uint64(len(n.events) + 1),
		At:     time.Now(),
		Node:   n.id,
		Kind:   kind,
		Epoch:  epoch,
		Text:   n.id + " " + kind,
		Fields: fields,
	})
}

// currentLeader reads the epoch and the leader from the shared directory.
func (n *node) currentLeader() (epoch uint64, leader string) {
	b, _ := os.ReadFile(filepath.Join(n.shared, "leader"))
	fmt.Sscan(string(b), &epoch, &leader)
	return epoch, leader
}

// runPings keeps n.zkUp and n.linkUp current. It never returns.
func (n *node) runPings() {
	for {
		firstServer, _, _ := strings.Cut(n.zk, ",")
		n.zkUp.Store(ping(firstServer))
		_, leader := n.currentLeader()
		proxy, ok := n.via[leader]
		direct := len(n.via) == 0
		n.linkUp.Store(direct || (ok && ping(proxy)))
		time.Sleep(20 * time.Millisecond)
	}
}

// runElections waits for the shared file lock, leads until a transfer, and then competes again. It returns
// only after an error.
func (n *node) runElections() error {
	for {
		lock, err := os.OpenFile(filepath.Join(n.shared, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
		if err != nil {
			return err
		}
		if err := sysdep.Lock(lock); err != nil {
			return err
		}
		if n.mayLead() {
			if err := n.serveAsLeader(); err != nil {
				return err
			}
		}
		lock.Close()
		time.Sleep(50 * time.Millisecond) // let another node acquire the lock
	}
}

// successorFile returns the path of the file that names the target of a leadership transfer.
func (n *node) successorFile() string { return filepath.Join(n.shared, "successor") }

// mayLead reports whether the node may use the lock that it holds. During a transfer, only the target may.
// A transfer whose target does not take the lock ends after transferTimeout.
func (n *node) mayLead() bool {
	const transferTimeout = 10 * time.Second
	info, err := os.Stat(n.successorFile())
	if err != nil {
		return true
	}
	target, _ := os.ReadFile(n.successorFile())
	targetsOther := len(target) > 0 && string(target) != n.id
	if targetsOther && time.Since(info.ModTime()) < transferTimeout {
		return false
	}
	_ = os.Remove(n.successorFile()) // only the holder of the lock removes the file
	return true
}

// serveAsLeader starts the next epoch, replays the shared journal, and accepts clients until a leadership
// transfer is requested.
func (n *node) serveAsLeader() error {
	epoch := n.announceElection()

	journalPath := filepath.Join(n.shared, "journal")
	history, err := recoverJournal(journalPath)
	if err != nil {
		return err
	}
	journal, err := os.OpenFile(journalPath, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer journal.Close()
	ln, err := net.Listen("tcp", n.addresses[listener.STOMP])
	if err != nil {
		return err
	}
	server, err := clienttest.New(clienttest.Config{Listener: ln, Journal: journal}, bytes.NewReader(history))
	if err != nil {
		return err
	}
	server.PauseDelivery(hasDefect("hold") && epoch == 1)
	if err := os.WriteFile(filepath.Join(n.shared, "leader"), fmt.Appendf(nil, "%d %s", epoch, n.id), 0o600); err != nil {
		return err
	}
	n.serveUntilTransfer(server, epoch)
	return nil
}

// announceElection emits the events of an election that this node wins, and returns the new epoch.
func (n *node) announceElection() uint64 {
	previousEpoch, _ := n.currentLeader()
	epoch := previousEpoch + 1
	if previousEpoch > 0 {
		n.addEvent(adminapi.KindSuspected, previousEpoch, nil)
	}
	n.addEvent(adminapi.KindQuorumSealed, epoch, nil)
	n.addEvent(adminapi.KindElected, epoch, map[string]string{"leader": n.id})
	return epoch
}

// recoverJournal returns the complete lines of the journal, and truncates the file after them. It returns
// no lines if the file does not exist or the node has the defect "forget".
func recoverJournal(journalPath string) ([]byte, error) {
	history, err := os.ReadFile(journalPath)
	if err != nil && !os.IsNotExist(err) {
		return nil, err
	}
	completeSize := bytes.LastIndexByte(history, '\n') + 1
	if completeSize < len(history) { // drop a torn last line, which was never confirmed
		history = history[:completeSize]
		if err := os.Truncate(journalPath, int64(len(history))); err != nil {
			return nil, err
		}
	}
	if hasDefect("forget") {
		history = nil
	}
	return history, nil
}

// serveUntilTransfer reports the node as the leader until a leadership transfer is requested. It then
// closes the server.
func (n *node) serveUntilTransfer(server *clienttest.Server, epoch uint64) {
	n.mu.Lock()
	n.server = server
	n.epoch = epoch
	n.mu.Unlock()
	n.addEvent(adminapi.KindServing, epoch, map[string]string{"leader": n.id})
	<-n.release
	n.mu.Lock()
	n.server = nil
	n.mu.Unlock()
	server.Close()
	n.addEvent(adminapi.KindSteppedDown, epoch, nil)
}

// status derives a node status from the shared directory. The size and the hash of the journal stand for
// the log positions and the log hash.
func (n *node) status() adminapi.Status {
	epoch, leader := n.currentLeader()
	s := adminapi.Status{
		Node:      n.id,
		PID:       os.Getpid(),
		StartedAt: n.started,
		Now:       time.Now(),
		Leader:    leader,
		Epoch:     epoch,
		Addresses: adminapi.Addresses(n.addresses),
		Quorum:    adminapi.Quorum{Replicas: n.replicas, Size: quorum.Size(n.replicas), InSync: n.replicas, OK: true},
		ZooKeeper: adminapi.ZooKeeper{Connected: n.zkUp.Load()},
	}
	n.setLogStatus(&s)

	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.server != nil:
		s.Role = adminapi.RoleLeader
		s.State = adminapi.StateServing
		s.Leader = n.id
		s.Epoch = n.epoch
	case leader == "" || leader == n.id:
		s.Role = adminapi.RoleElecting
		s.State = adminapi.StateWaiting
	case n.linkUp.Load():
		s.Role = adminapi.RoleFollower
		s.State = adminapi.StateInSync
	default:
		s.Role = adminapi.RoleFollower
		s.State = adminapi.StateProbing
	}
	return s
}

// setLogStatus sets the log positions to the size of the journal, and the log hash to its hash. With the
// defect "diverge", n3 reports a different hash.
func (n *node) setLogStatus(s *adminapi.Status) {
	journal, _ := os.ReadFile(filepath.Join(n.shared, "journal"))
	hash := fnv.New64a()
	hash.Write(journal)
	if hasDefect("diverge") && n.id == "n3" {
		hash.Write([]byte("x"))
	}
	s.Positions.Append = uint64(len(journal))
	s.Positions.Commit = uint64(len(journal))
	s.Positions.Applied = uint64(len(journal))
	s.Chain = adminapi.Chain{Position: uint64(len(journal)), Hash: fmt.Sprintf("%016x", hash.Sum64())}
}

// adminHandler serves the admin routes that the demo needs: status, queues, leadership transfer and events.
func (n *node) adminHandler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/status", func(w http.ResponseWriter, _ *http.Request) {
		json.NewEncoder(w).Encode(n.status())
	})
	if hasDefect("forget") { // the node reports that all queues are empty
		mux.HandleFunc("GET /v1/queues", func(w http.ResponseWriter, _ *http.Request) {
			json.NewEncoder(w).Encode([]adminapi.Queue{})
		})
	}
	mux.HandleFunc("POST /v1/transfer", func(w http.ResponseWriter, r *http.Request) {
		n.mu.Lock()
		leads := n.server != nil
		n.mu.Unlock()
		if !leads {
			w.WriteHeader(http.StatusConflict)
			json.NewEncoder(w).Encode(adminapi.Error{Code: "not_leader", Message: n.id + " does not lead"})
			return
		}
		err := os.WriteFile(n.successorFile(), []byte(r.URL.Query().Get("to")), 0o600)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		sleep.Wake(n.release)
		json.NewEncoder(w).Encode(adminapi.StopResult{})
	})
	mux.HandleFunc("GET /v1/events", func(w http.ResponseWriter, r *http.Request) {
		after, _ := strconv.ParseUint(r.URL.Query().Get("after"), 10, 64)
		n.streamEvents(r.Context(), w, after)
	})
	return mux
}

// streamEvents writes the events after a sequence number as server-sent events, until ctx is cancelled.
func (n *node) streamEvents(ctx context.Context, w http.ResponseWriter, after uint64) {
	flush := w.(http.Flusher).Flush
	flush()
	for ctx.Err() == nil {
		n.mu.Lock()
		events := slices.Clone(n.events[min(int(after), len(n.events)):])
		n.mu.Unlock()
		for _, e := range events {
			b, _ := json.Marshal(e)
			fmt.Fprintf(w, "data: %s\n\n", b)
			after = e.Seq
		}
		if len(events) > 0 {
			flush()
		}
		time.Sleep(2 * time.Millisecond)
	}
}

// FreeBase reserves 60 consecutive ports for the test and returns the first. They suffice for six
// nodes and six ZooKeeper servers.
func FreeBase(t testing.TB) int {
	t.Helper()
	return batontest.ReservePorts(t, 60)
}
