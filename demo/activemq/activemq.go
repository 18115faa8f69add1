package activemq

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"html"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// Config configures a single broker with KahaDB and the scheduler.
type Config struct {
	Home     string   // installation directory, such as /usr/share/activemq
	Dir      string   // existing directory for the configuration and the data
	STOMP    string   // STOMP address, as host:port
	OpenWire string   // OpenWire address, as host:port
	JVMArgs  []string // additional arguments for java

	// File, if not empty, is an activemq.xml to use instead of the generated file. Its last
	// connector must listen on STOMP. ${activemq.conf} and ${activemq.data} expand to Dir.
	File string
}

const brokerXML = `<beans xmlns="http://www.springframework.org/schema/beans"
  xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
  xsi:schemaLocation="http://www.springframework.org/schema/beans http://www.springframework.org/schema/beans/spring-beans-2.0.xsd
  http://activemq.apache.org/schema/core http://activemq.apache.org/schema/core/activemq-core.xsd">
  <broker xmlns="http://activemq.apache.org/schema/core" useJmx="false" brokerName="peer" dataDirectory="%[1]s" schedulerSupport="true">
    <persistenceAdapter><kahaDB directory="%[1]s/kahadb"/></persistenceAdapter>
    <transportConnectors>
      <transportConnector name="openwire" uri="tcp://%[3]s"/>
      <transportConnector name="stomp" uri="stomp://%[2]s"/>
    </transportConnectors>
  </broker>
</beans>
`

func jarPath(home string) string { return filepath.Join(home, "bin", "activemq.jar") }

// CheckInstallation returns an error unless home holds ActiveMQ and java is in the PATH.
func CheckInstallation(home string) error {
	if _, err := os.Stat(jarPath(home)); err != nil {
		return fmt.Errorf("ActiveMQ is not installed in %s (Debian installs it in /usr/share/activemq): %w", home, err)
	}
	if _, err := exec.LookPath("java"); err != nil {
		return fmt.Errorf("ActiveMQ requires Java: %w", err)
	}
	return nil
}

// A Broker is a running ActiveMQ process. The caller must close it.
type Broker struct {
	process *os.Process
	exited  chan struct{}
}

// Start starts a broker and waits until it accepts connections. ctx limits only the wait. After an
// error, no process is left running.
func Start(ctx context.Context, cfg Config) (*Broker, error) {
	if isListening(cfg.STOMP) {
		return nil, fmt.Errorf("cannot start ActiveMQ: %s is in use", cfg.STOMP)
	}
	path := filepath.Join(cfg.Dir, "generated.xml")
	xml := fmt.Appendf(nil, brokerXML, html.EscapeString(cfg.Dir), cfg.STOMP, cfg.OpenWire)
	if err := os.WriteFile(path, xml, 0o600); err != nil {
		return nil, fmt.Errorf("cannot configure ActiveMQ: %w", err)
	}
	path = cmp.Or(cfg.File, path)

	cmd := javaCommand(cfg, path)
	var output bytes.Buffer
	cmd.Stdout, cmd.Stderr = &output, &output
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("cannot start ActiveMQ: %w", err)
	}
	b := &Broker{process: cmd.Process, exited: make(chan struct{})}
	go func() {
		_ = cmd.Wait() // the output explains an early exit
		close(b.exited)
	}()

	if err := b.waitListening(ctx, cfg.STOMP, &output); err != nil {
		return nil, err
	}
	return b, nil
}

// javaCommand returns the command that runs a broker with the given XML configuration file.
func javaCommand(cfg Config, path string) *exec.Cmd {
	cmd := exec.Command("java", cfg.JVMArgs...)
	cmd.Args = append(cmd.Args,
		"-Dactivemq.home="+cfg.Home,
		"-Dactivemq.base="+cfg.Dir,
		"-Dactivemq.conf="+cfg.Dir,
		"-Dactivemq.data="+cfg.Dir,
		"-Djava.io.tmpdir="+cfg.Dir,
		"-jar", jarPath(cfg.Home),
		"start", "xbean:file:"+path,
	)
	return cmd
}

// waitListening waits until the broker listens on its STOMP address. If the process exits first, the error
// includes its output. If ctx ends first, waitListening closes the broker.
func (b *Broker) waitListening(ctx context.Context, address string, output *bytes.Buffer) error {
	for !isListening(address) { // ActiveMQ opens the STOMP port last
		select {
		case <-b.exited:
			return fmt.Errorf("ActiveMQ exited during startup:\n%s", output)
		case <-ctx.Done():
			b.Close()
			return fmt.Errorf("ActiveMQ did not start: %w", context.Cause(ctx))
		case <-time.After(50 * time.Millisecond):
		}
	}
	return nil
}

func isListening(address string) bool {
	c, err := net.Dial("tcp", address)
	if err == nil {
		c.Close()
	}
	return err == nil
}

// Close kills the broker and waits until it has exited.
func (b *Broker) Close() {
	_ = b.process.Kill() // fails only if the process has exited
	<-b.exited
}
