package cli

import (
	"cmp"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"
)

// buildInfo holds the version and the commit that the Go toolchain recorded in the binary.
type buildInfo struct{ version, commit string }

// shortCommitLength is the number of hexadecimal digits of the commit in a development version.
const shortCommitLength = 12

// readBuildInfo returns the version and the commit of the binary. A missing commit is "unknown".
func readBuildInfo() (b buildInfo) {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return buildInfo{"unknown", "unknown"}
	}
	b.version = info.Main.Version
	modifiedSuffix := ""
	for _, setting := range info.Settings {
		switch {
		case setting.Key == "vcs.revision":
			b.commit = setting.Value
		case setting.Key == "vcs.modified" && setting.Value == "true":
			modifiedSuffix = " (modified)"
		}
	}
	if b.version == "(devel)" && len(b.commit) >= shortCommitLength {
		b.version = "devel-" + b.commit[:shortCommitLength]
	}
	b.commit = cmp.Or(b.commit, "unknown") + modifiedSuffix
	return b
}

// Version returns the module version of the binary, or devel-COMMIT for a development build.
func Version() string { return readBuildInfo().version }

// imageRepository is the name of the container image without its tag. .ci/release sets it with the linker to
// the repository that publishes the image.
var imageRepository = "baton"

// ImageName returns the default name of the container image. The tag is the version, without the
// characters that a tag cannot have.
func ImageName() string {
	return imageRepository + ":" + strings.NewReplacer("+", "-", "(", "", ")", "").Replace(Version())
}

// VersionCommand returns the command "version".
func VersionCommand() *cobra.Command {
	var onlyImage bool
	c := &cobra.Command{
		Use:     "version",
		Short:   "Print the version, the commit and the Go release",
		Example: "  baton version\n  baton version --image-name",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if onlyImage {
				return Printf(cmd, map[string]string{"image_name": ImageName()}, "%s\n", ImageName())
			}
			b := readBuildInfo()
			result := map[string]string{
				"version":    b.version,
				"commit":     b.commit,
				"go_version": runtime.Version(),
				"os":         runtime.GOOS,
				"arch":       runtime.GOARCH,
			}
			return Printf(cmd, result, "baton %s\ncommit %s\n%s %s/%s\n",
				b.version, b.commit, runtime.Version(), runtime.GOOS, runtime.GOARCH)
		},
	}
	c.Flags().BoolVar(&onlyImage, "image-name", false,
		"print only the name of the container image that baton deploy uses by default")
	return AddOutputFlag(c)
}
