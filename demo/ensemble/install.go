package ensemble

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"baton/store/sysdep"
)

// ErrNotInstalled is returned if Java or ZooKeeper is missing. The wrapping error names the missing
// parts and the packages to install.
var ErrNotInstalled = errors.New("cannot start Apache ZooKeeper")

// Installation locates the Java runtime and the ZooKeeper jars.
type Installation struct {
	Java      string   // path of the java executable
	ClassPath []string // paths of zookeeper.jar and of an SLF4J logging backend
}

const (
	jarDir       = "/usr/share/java"
	zookeeperJar = "zookeeper.jar"
	loggingJar   = "slf4j-simple.jar"
	howToInstall = "on Debian run: apt-get install zookeeper libslf4j-java default-jre-headless"
)

// Find looks for Java in JAVA_HOME and then on PATH, and for the jars of the Debian packages. It
// reports all missing parts in one [ErrNotInstalled].
func Find() (Installation, error) {
	if err := sysdep.RequireUnix("--zk ensemble"); err != nil {
		return Installation{}, fmt.Errorf("%w: %w", ErrNotInstalled, err)
	}
	if runtime.GOOS != "linux" {
		return Installation{}, fmt.Errorf(
			"%w on %s, because its processes could outlive Baton; use the embedded server or external servers",
			ErrNotInstalled, runtime.GOOS)
	}
	return findInstallation(jarDir, os.Getenv("JAVA_HOME"))
}

// findInstallation implements [Find] for the jars in dir. javaHome may be empty.
func findInstallation(dir, javaHome string) (Installation, error) {
	var found Installation
	var missing []string
	for _, jar := range []string{zookeeperJar, loggingJar} {
		path := filepath.Join(dir, jar)
		if _, err := os.Stat(path); err != nil {
			missing = append(missing, path)
		}
		found.ClassPath = append(found.ClassPath, path)
	}
	java, err := findJava(javaHome)
	if err != nil {
		missing = append(missing, "a Java runtime")
	}
	found.Java = java
	if len(missing) > 0 {
		return Installation{}, fmt.Errorf("%w: %s missing; %s", ErrNotInstalled, strings.Join(missing, " and "), howToInstall)
	}
	return found, nil
}

// findJava returns the java executable in home, or else the one on PATH.
func findJava(home string) (string, error) {
	if home != "" {
		if path, err := exec.LookPath(filepath.Join(home, "bin", "java")); err == nil {
			return path, nil
		}
	}
	return exec.LookPath("java")
}
