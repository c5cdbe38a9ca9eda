package main

import (
	"encoding/json"
	"errors"
	"fmt"

	"hotupgrade.io/launcher/internal/control/cli"
	"hotupgrade.io/launcher/internal/image/mountpoints"
)

// mainFits checks that the app's container could start with the image that it runs in. Success leaves no termination
// message, because all containers of a pod share 12 KiB for them.
func mainFits(args []string) int {
	var mounts mountpoints.Mounts
	words, err := cli.ParseMixed(cli.NewFlags("fits"), args)
	if err == nil && (len(words) != 1 || json.Unmarshal([]byte(words[0]), &mounts) != nil) {
		err = errors.New(`cannot check the image: fits '{"files": [PATH...], "folders": [PATH...]}' is right`)
	}
	if err != nil {
		return cli.UsageError(err)
	}
	if err := mountpoints.Check("/", mounts); err != nil {
		return conclude("", fmt.Errorf("cannot start a container with this image: %w", err))
	}
	return 0
}
