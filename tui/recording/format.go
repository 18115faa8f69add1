package recording

import (
	"errors"
	"time"

	"baton/tui/data"
)

// Version is the version of the recording format.
const Version = 9

// magic identifies a JSON stream as a recording.
const magic = "baton recording"

const (
	lineMax          = 16 << 20
	memoryMax        = 192 << 20 // memory for a loaded recording; older frames are skipped
	keyFrameInterval = 40        // number of frames between key frames
)

// Errors returned when reading a recording.
var (
	ErrFormat  = errors.New("not a valid Baton recording")
	ErrVersion = errors.New("unsupported recording version")
	ErrEmpty   = errors.New("the recording is empty")
	ErrTooBig  = errors.New("the frames of the recording are too large")
)

// Header is the first line of a recording and describes the run.
type Header struct {
	Magic    string    `json:"format"`
	Version  int       `json:"version"`
	Product  string    `json:"product,omitempty"` // Baton version that wrote the recording
	Cluster  string    `json:"cluster"`
	Launched bool      `json:"launched"` // the console launched the cluster
	At       time.Time `json:"at"`
	Command  string    `json:"command,omitempty"` // command line that started the run
	Rotated  bool      `json:"rotated,omitempty"` // the oldest frames were deleted, or were skipped by [Read]
}

// nodePart is the stored form of a node. It omits the derived fields of data.Node by shadowing
// them, because JSON cannot encode their NaN values.
type nodePart struct {
	data.Node
	State       *omitted `json:",omitempty"`
	Log         *omitted `json:",omitempty"`
	Follower    *omitted `json:",omitempty"`
	Process     *omitted `json:",omitempty"`
	Member      *omitted `json:",omitempty"`
	StaleLeader *omitted `json:",omitempty"`
	LagBytes    *omitted `json:",omitempty"`
	LagSeconds  *omitted `json:",omitempty"`
}

type omitted struct{}
