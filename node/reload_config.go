package node

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"baton/node/admin/events"
	"baton/node/adminapi"
	"baton/node/broker/policy"
	"baton/node/pkg/bytesize"
	"baton/node/pkg/textfile"
)

// ConfigFile is the file from which a node reloads Config.StoreLimit and the queue limits in Config.Policies.
type ConfigFile struct {
	Path string
	Text []byte // the content with which the node was configured
	// Parse returns the configuration with which the node would start if the file had the given content.
	// The node calls it from one goroutine.
	Parse func(text []byte) (ConfigUpdate, error)
}

// ConfigUpdate is the result of parsing a changed configuration file. The lists name the keys that were added,
// changed or removed since the node started. They omit the keys that have no flag, such as "destinations".
type ConfigUpdate struct {
	Config     Config   // needs no secrets
	Changed    []string // keys whose flags would get another value
	Overridden []string // keys for which the command line or the environment takes precedence
}

// effectiveConfig is a configuration with the reloaded limits. It is immutable.
type effectiveConfig struct {
	storeLimit  int64
	policies    policy.Table    // includes the defaults that Config.Like selects
	settings    string          // see Config.sharedSettings
	description adminapi.Config // see Config.describe

	// Changed keys of the file that are not in effect, sorted by name.
	needsRestart, overridden []string
}

// fileContent is the result of one attempt to read the configuration file.
type fileContent struct{ text, err string }

// configReloader holds the effective configuration of a node, and updates it from the configuration file.
// Only one goroutine may call reload. The other methods are safe for concurrent use.
type configReloader struct {
	started   Config // the configuration at startup, with its defaults
	events    *events.Ring
	current   atomic.Pointer[effectiveConfig]
	reloadErr events.ReloadError

	lastRead    fileContent
	lastHandled fileContent // the last content that was applied or reported as invalid
}

func newConfigReloader(cfg Config, ring *events.Ring) *configReloader {
	r := &configReloader{started: cfg, events: ring}
	r.current.Store(cfg.withLimits(cfg.StoreLimit, cfg.destinationPolicies()))
	if cfg.File != nil {
		r.lastHandled.text = string(cfg.File.Text)
	}
	return r
}

// withLimits returns the effective configuration of a node that has started with c, and now has the given
// store limit and policies.
func (c Config) withLimits(storeLimit int64, policies policy.Table) *effectiveConfig {
	c.StoreLimit = storeLimit
	return &effectiveConfig{
		storeLimit:  storeLimit,
		policies:    policies,
		settings:    c.sharedSettings(policies),
		description: c.describe(policies),
	}
}

// reload reads the file, and applies its limits if it has changed. An invalid file keeps the previous limits.
//
// The first part of a file is often valid by itself, but lacks limits. A new content is therefore used only if
// the previous call has read it too, or if an operator has requested the reload. Otherwise the result is true,
// and the caller should call reload again soon.
func (r *configReloader) reload(requested bool) (mayBeIncomplete bool) {
	if r.started.File == nil {
		return false
	}
	previous := r.lastRead
	r.lastRead = readConfigFile(r.started.File.Path)
	if r.lastRead == r.lastHandled {
		return false
	}
	if r.lastRead != previous && !requested {
		return true
	}
	r.lastHandled = r.lastRead

	next, err := r.parse(r.lastRead)
	isNewError := r.reloadErr.Set(err)
	if isNewError {
		text := "cannot reload the configuration file; the previous limits remain in effect: " + err.Error()
		log := r.events.Add(adminapi.KindConfigInvalid, events.NoEpoch, text)
		log.Error("configuration file reload failed; keeping the previous limits", "cause", err)
	}
	if err == nil {
		r.current.Store(next)
		r.report(next)
	}
	return false
}

// readConfigFile reads a regular file. It refuses other files, because opening a pipe can block.
func readConfigFile(path string) fileContent {
	info, err := os.Stat(path)
	if err == nil && !info.Mode().IsRegular() {
		return fileContent{err: path + " is not a regular file"}
	}
	text, err := textfile.ReadRaw(path)
	if err != nil {
		return fileContent{err: err.Error()}
	}
	return fileContent{text: string(text)}
}

// parse validates a content of the file, and returns the effective configuration with its limits.
func (r *configReloader) parse(content fileContent) (*effectiveConfig, error) {
	if content.err != "" {
		return nil, fmt.Errorf("cannot read --config: %s", content.err)
	}
	update, err := r.started.File.Parse([]byte(content.text))
	if err != nil {
		return nil, err
	}
	cfg := update.Config.withDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}

	policies, complete := r.started.destinationPolicies().WithLimitsOf(r.policiesOf(cfg, content.text))
	keys := slices.DeleteFunc(update.Changed, func(key string) bool { return key == "store-limit" })
	if !complete {
		keys = append(keys, "destinations")
	}
	if !slices.Equal(cfg.routeTable().Describe(), r.started.routeTable().Describe()) {
		keys = append(keys, "routes")
	}
	if !slices.Equal(sortedCopy(cfg.declaredNames()), sortedCopy(r.started.declaredNames())) {
		keys = append(keys, "declare")
	}
	for _, warning := range cfg.Warnings() {
		r.started.Logger.Warn("suspicious destination rule or route", "warning", warning)
	}

	next := r.started.withLimits(cfg.StoreLimit, policies)
	next.needsRestart = sortedCopy(keys)
	next.overridden = sortedCopy(update.Overridden)
	return next, nil
}

// policiesOf returns the destination policies of cfg, whose file has the given text. A change to Config.Like needs
// a restart, so the policies keep the defaults of the running node, unless they are invalid with those.
func (r *configReloader) policiesOf(cfg Config, text string) policy.Table {
	defaults, _ := policy.Like(r.started.Like) // Start has validated the name
	rules, err := policy.Parse([]byte(text), defaults)
	if err != nil {
		return cfg.destinationPolicies()
	}
	return rules.WithFallback(defaults)
}

// report emits the events for a reloaded file: one for the limits, and one for each kind of change that is not
// in effect.
func (r *configReloader) report(c *effectiveConfig) {
	const reloaded = "reloaded the store and queue limits from the configuration file"
	log := r.events.Add(adminapi.KindConfig, events.NoEpoch, reloaded, "store_limit", bytesize.Format(c.storeLimit))
	log.Info("limits reloaded")
	if len(c.needsRestart) > 0 {
		keys := strings.Join(c.needsRestart, ", ")
		text := "changes in the configuration file need a restart: " + keys
		r.events.Add(adminapi.KindConfig, events.NoEpoch, text, "needs_restart", keys).Warn("changed settings need a restart")
	}
	if len(c.overridden) > 0 {
		keys := strings.Join(c.overridden, ", ")
		text := "a flag or an environment variable overrides changes in the configuration file: " + keys
		log := r.events.Add(adminapi.KindConfig, events.NoEpoch, text, "overridden", keys)
		log.Warn("changed settings are overridden by a flag or an environment variable")
	}
}

// describeFile returns the value of Status.ConfigFile.
func (r *configReloader) describeFile() *adminapi.ConfigFile {
	if r.started.File == nil {
		return nil
	}
	c := r.current.Load()
	return &adminapi.ConfigFile{Problem: r.reloadErr.Get(), NeedsRestart: c.needsRestart, Overridden: c.overridden}
}
