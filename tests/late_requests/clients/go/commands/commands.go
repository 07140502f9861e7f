// Package commands reads the commands that `late_requests/client.rs` describes, and prints their results.
package commands

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"strings"
)

// Input is the topic whose offsets an Application commits.
const Input = "input"

// Application has a method for each command except `connect`.
type Application interface {
	Init() error
	Join() error
	CommitOffset(offset int64) error
	Begin() error
	Send(partition int32, value string) error
	SendOffset(offset int64) error
	Commit() error
	Abort() error
	Close() error
}

// Serve runs commands until stdin ends. The program's argument is the list of bootstrap servers.
func Serve(connect func(servers []string, name string) (Application, error)) {
	var application Application
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var err error
		if command := strings.Fields(lines.Text()); command[0] == "connect" {
			application, err = connect(strings.Split(os.Args[1], ","), command[1])
		} else {
			err = run(application, command)
		}
		if err == nil {
			fmt.Println("ok")
		} else {
			fmt.Printf("%q\n", err)
		}
	}
}

func run(application Application, command []string) error {
	switch command[0] {
	case "init":
		return application.Init()
	case "join":
		return application.Join()
	case "commit-offset":
		return application.CommitOffset(integer(command[1]))
	case "begin":
		return application.Begin()
	case "send":
		return application.Send(int32(integer(command[1])), command[2])
	case "send-offset":
		return application.SendOffset(integer(command[1]))
	case "commit":
		return application.Commit()
	case "abort":
		return application.Abort()
	case "close":
		return application.Close()
	}
	panic("unknown command " + command[0])
}

func integer(text string) int64 {
	value, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		panic(err)
	}
	return value
}
