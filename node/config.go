package node

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"baton/node/admin/events"
	"baton/node/broker/policy"
	"baton/node/broker/schedule"
	"baton/repl/election"
	"baton/repl/quorum"
	"baton/store/vfs"
	"baton/store/wal"
	"baton/zkclient"
)

// Defaults of the settings that operators change most.
const (
	DefaultSessionTimeout  = 4 * time.Second
	DefaultElectionTimeout = time.Second
	defaultLeastSilence    = 400 * time.Millisecond // a heartbeat, a packet that TCP sends again, and some more
	DefaultQuorumTimeout   = 10 * time.Second
	DefaultZKPath          = "/baton"
	DefaultSegmentSize     = wal.DefaultSegmentSize
	DefaultRetainBytes     = 1 << 30
	DefaultDedupWindow     = 10 * time.Minute
	DefaultDedupCount      = 1_000_000
	DefaultScrubRate       = 4 << 20
	compactSegments        = 8
)

// Config of a Node. The zero value of a field means its default; Validate
// says which have none.
type Config struct {
	ID       string // node id, unique in the cluster, the same at every start
	Group    string // name of the cluster in the member nodes, default "baton"
	DataDir  string
	FS       vfs.FS // of DataDir; nil: the operating system's
	Replicas int    // size of the cluster until its members are changed, default 3
	Sync     string // sync policy, default quorum_disk
	Weight   int    // breaks ties in an election, default 1

	ZK             []string      // host:port of the ZooKeeper servers
	ZKPath         string        // default DefaultZKPath
	ZKPassword     string        // user:password, "" = none
	ZKTLS          string        // directory of certificates for TLS to ZooKeeper, "" = no TLS
	SessionTimeout time.Duration // default 4 s; servers clamp it

	ListenStomp string // opened only while leading
	// ListenOpenwire is opened only while leading: "" = beside ListenStomp, three ports
	// above, if that is free; NoOpenwire = nowhere.
	ListenOpenwire string
	ListenRepl     string
	ListenAdmin    string
	// Advertise* are told to others in place of the listener's address.
	AdvertiseStomp string
	AdvertiseRepl  string
	AdvertiseAdmin string
	// ReplVia maps a node id to the address to dial in place of the one that
	// this node advertises: for address translation and for tests.
	ReplVia map[string]string

	// TLS is the directory of the node's certificates, "" = no TLS. Plain are the
	// ports, of Ports, that take connections without it all the same.
	TLS   string
	Plain []string

	Token           string        // shared secret of the cluster, proved and never sent
	AdminToken      string        // bearer token of the control verbs
	Users           string        // file of package access: who may do what; "" = anybody everything
	ElectionTimeout time.Duration // election-timeout, default 1 s; then a leader that was always on time is suspected sooner
	leastSilence    time.Duration
	QuorumTimeout   time.Duration // how long a producer waits for a quorum, default 10 s
	SegmentSize     int64         // default 64 MiB
	// RetainBytes is how much log that no queue needs any more a leader keeps
	// for members that lack it, default 1 GiB.
	RetainBytes int64
	// CompactBytes is how much log the oldest messages may keep behind them
	// before they are moved up, default 8 segments.
	CompactBytes int64
	// DedupWindow, DedupCount and DedupBytes bound how long the id that a
	// producer gave to a message suppresses another one of the same id: until
	// it is so old, default 10 minutes, until there are so many newer ones,
	// default 1,000,000, or until so much log lies behind it, default as
	// CompactBytes. The log keeps what came since the oldest id.
	DedupWindow time.Duration
	DedupCount  int64
	DedupBytes  int64
	// RetentionInterval is how often the node looks what it can free, default
	// 1 s.
	RetentionInterval time.Duration
	// ScrubRate is how fast the log is read to find damage, in bytes per second,
	// default 4 MiB.
	ScrubRate int64
	// ScrubPause is the least time between the beginnings of two readings of the
	// whole log, default 1 min.
	ScrubPause time.Duration
	Limits     Limits // of clients
	// StoreLimit is how many bytes all queues may hold before producers wait,
	// default 0: any.
	StoreLimit int64
	// Policies of queues and topics, while this node leads, and the broker whose
	// ways hold where they say nothing, as policy.Like has it. Give all nodes the
	// same.
	Policies policy.Table
	Like     string
	// CronTimeZone is the time zone of cron schedules that are created while this
	// node leads, default UTC. Give all nodes the same.
	CronTimeZone string

	// Watchdog lets a leader start this program once more, which has to call watchdog.Main.
	Watchdog bool

	Version string // shown in the status
	// Logger must not wait for whoever reads the log. LogDropped is how many lines
	// it left out instead; may be nil.
	Logger     *slog.Logger
	LogDropped func() uint64
	// Log has the newest lines of the log, for those who look from afar; nil: none.
	Log *events.Lines
}

// idPattern keeps node ids usable in znodes, file names, flags and metrics.
var idPattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

func (c Config) withDefaults() Config {
	c.Group, c.Sync, c.ZKPath = cmp.Or(c.Group, "baton"), cmp.Or(c.Sync, "quorum_disk"), cmp.Or(c.ZKPath, DefaultZKPath)
	c.ListenStomp = cmp.Or(c.ListenStomp, "127.0.0.1:61613")
	c.ListenRepl = cmp.Or(c.ListenRepl, "127.0.0.1:61619")
	c.ListenAdmin = cmp.Or(c.ListenAdmin, "127.0.0.1:61611")
	c.Replicas, c.Weight = cmp.Or(c.Replicas, 3), cmp.Or(c.Weight, 1)
	c.SessionTimeout = cmp.Or(max(c.SessionTimeout, 0), DefaultSessionTimeout)
	c.leastSilence = cmp.Or(max(c.ElectionTimeout, 0), defaultLeastSilence)
	c.ElectionTimeout = cmp.Or(max(c.ElectionTimeout, 0), DefaultElectionTimeout)
	c.QuorumTimeout = cmp.Or(max(c.QuorumTimeout, 0), DefaultQuorumTimeout)
	c.SegmentSize = cmp.Or(c.SegmentSize, DefaultSegmentSize)
	c.RetainBytes = cmp.Or(c.RetainBytes, DefaultRetainBytes)
	c.CompactBytes = cmp.Or(c.CompactBytes, compactSegments*c.SegmentSize)
	c.DedupWindow = cmp.Or(c.DedupWindow, DefaultDedupWindow)
	c.DedupCount = cmp.Or(c.DedupCount, DefaultDedupCount)
	c.DedupBytes = cmp.Or(c.DedupBytes, c.CompactBytes)
	c.RetentionInterval = cmp.Or(max(c.RetentionInterval, 0), time.Second)
	c.ScrubRate = cmp.Or(c.ScrubRate, DefaultScrubRate)
	c.ScrubPause = cmp.Or(max(c.ScrubPause, 0), time.Minute)
	c.Limits = c.Limits.withDefaults()
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c
}

// policies are those of a valid configuration, for all queues and topics.
func (c Config) policies() policy.Table {
	otherwise, err := policy.Like(c.Like)
	if err != nil {
		panic(err) // Validate has seen it
	}
	return c.Policies.Otherwise(otherwise)
}

// Validate says in one sentence per option what cannot work.
func (c Config) Validate() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if !idPattern.MatchString(c.ID) {
		bad("--id is %q: a node id has 1 to 63 letters, digits, dots, dashes or underscores and begins with a letter or digit", c.ID)
	}
	if _, err := schedule.LoadZone(c.CronTimeZone); err != nil {
		bad("--cron-time-zone: %w", err)
	}
	if c.DataDir == "" {
		bad("--data-dir is missing: say where this node keeps its data")
	}
	if len(c.ZK) == 0 {
		bad("--zk is missing: give the ZooKeeper servers as host:port,host:port (start one for development with: baton zk)")
	}
	for _, a := range c.ZK {
		if _, err := zkclient.FullAddress(a); err != nil {
			bad("--zk: %w", err)
		}
	}
	if !strings.HasPrefix(c.ZKPath, "/") || c.ZKPath == "/" || strings.HasSuffix(c.ZKPath, "/") || strings.Contains(c.ZKPath, "//") {
		bad("--zk-path is %q: it begins with / and does not end with one, as in /baton", c.ZKPath)
	}
	if c.Replicas < 1 || c.Replicas > election.ReplicasMax {
		bad("--replicas is %d: it is the configured size of the cluster, 1 to 99, usually 3", c.Replicas)
	}
	if _, err := policy.Like(c.Like); err != nil {
		bad("--like: %w", err)
	}
	for _, x := range []struct {
		flag  string
		value int64
	}{{"retain-bytes", c.RetainBytes}, {"scrub-rate", c.ScrubRate}, {"store-limit", c.StoreLimit}, {"compact-bytes", c.CompactBytes}} {
		if x.value < 0 {
			bad("--%s is %d: it cannot be negative", x.flag, x.value)
		}
	}
	if c.DedupWindow < 0 || c.DedupCount < 0 || c.DedupBytes < 0 {
		bad("--dedup-window is %s, --dedup-count %d, --dedup-bytes %d: none of them can be negative", c.DedupWindow, c.DedupCount, c.DedupBytes)
	}
	errs = append(errs, c.Limits.validate()...)
	if _, err := quorum.Parse(c.Sync); err != nil {
		bad("--sync: %w", err)
	}
	for _, p := range c.Plain {
		if !slices.Contains(Ports, p) {
			bad("--plain: there is no port %q: name some of %s", p, strings.Join(Ports, ", "))
		}
	}
	listen := map[string]string{"--listen-stomp": c.ListenStomp, "--listen-repl": c.ListenRepl, "--listen-admin": c.ListenAdmin}
	if a, asked := c.openwire(); asked {
		listen["--listen-openwire"] = a
	}
	for name, a := range listen {
		if err := c.checkListen(name, a); err != nil {
			errs = append(errs, err)
		}
	}
	if len(errs) > 0 {
		return configError{errors.Join(errs...)}
	}
	return nil
}

// ErrConfig means that an option cannot work; the text says which and why.
var ErrConfig = errors.New("node: bad configuration")

// configError is an ErrConfig whose text is the sentences for the operator.
type configError struct{ error }

func (configError) Is(target error) bool { return target == ErrConfig }
func (e configError) Unwrap() error      { return e.error }

// checkListen refuses what would open a port to everyone without a secret.
func (c Config) checkListen(name, addr string) error {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return fmt.Errorf("%s is %q, which is not host:port", name, addr)
	}
	ip := net.ParseIP(host)
	loopback := host == "localhost" || ip != nil && ip.IsLoopback()
	port := strings.TrimPrefix(name, "--listen-")
	switch {
	case loopback, c.TLS != "" && !c.plain(port): // who comes needs a certificate, or a login
		return nil
	case !c.plain(port):
		return fmt.Errorf("%s %s is reachable from outside, and what passes there could be read on its way: make certificates with baton init and give their folder with --tls, "+
			"or say --plain %s if something else encrypts it", name, addr, port)
	case c.Users != "" && port != portRepl: // something else encrypts, and who comes needs a login
		return nil
	case port == portRepl && c.Token == "":
		return fmt.Errorf("%s %s takes plain connections from outside: give the cluster a shared secret with --token-file, or leave out --plain repl", name, addr)
	case port == portAdmin && c.AdminToken == "":
		return fmt.Errorf("%s %s takes plain connections from outside: give it a token with --admin-token-file, or leave out --plain admin", name, addr)
	case port == portStomp, port == portOpenwire:
		return fmt.Errorf("%s %s takes plain connections from outside, and there are no logins, so anybody could read every queue: give it --users, or leave out --plain %s, and clients need a certificate", name, addr, port)
	}
	return nil
}
