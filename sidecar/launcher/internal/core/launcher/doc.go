// Package launcher is the core of the launcher: the state machine of process generations and upgrades. It runs as
// process 1 of an app's container. ../../README.md has the other packages, and the diagram of the states.
//
// # Files
//
//	run.go                the command `run`: setup and the main loop
//	launcher.go           the type Launcher, and the start of a process generation
//	reactions.go          the lock, and what follows each change of the state
//	commands.go           the commands of the socket
//	status.go             the status for the agent and for a service manager
//	exec_probe.go         probes of kind exec and hooks, for one process generation
//	upgrade.go            the type upgrade
//	upgrade_start.go      the command "start"
//	upgrade_steps.go      ready, weight, retire, promote and rollback
//	stop_first.go         an upgrade whose old process ends before the new one starts
//	gap.go                the time in which clients wait for that: parking, the stop, and the release
//	idle_connections.go   when idle connections are ended in a gap
//	container_restart.go  a gap across a restart of the container
//	own_callers.go        who reaches the new process in a gap
//	post_start.go         the postStart hook of a process that starts in a gap
//	hook_sleep.go         the sleep with which a preStop hook begins, before such a gap
//	connection_usage.go   which process has the kept connections, and where the app connects
//	renewal.go            the ports of the app's metrics, and the fresh process that gets them after a rollback
//	guards.go             the memory limit and core dumps during an upgrade
//	written_limits.go     the limits of the pod's spec, while a container is enlarged
//	stand_in.go           which version runs from the program's real path
//	traced_app.go         an app that runs under a debugger or strace
//	drain.go              stopping a process generation that gets no new connections
//	kept_connections.go   when kept connections are moved
//	exit.go               exits and restarts
//	shutdown.go           signals, and the launcher's own exit
//	twin.go               what package pairing may do in the state machine
//	state.go              the state that survives a reexec
//	reexec.go             the command "reexec"
//	migration.go          what a state of an earlier format lacks
//
// # Invariants
//
//  1. Every listening socket of the app is a slot of the launcher, and the app uses a copy. A slot stays open when its
//     process exits, so queued connections are not reset, and no client is refused during a restart. The exceptions: a
//     slot is shut down while a restart is delayed. It is closed if the running app has closed its copy, if no client
//     can reach it, or if only exited processes had its address. At the launcher's shutdown all slots are closed,
//     unless it is kept.
//  2. The order of a group's members is the same as in the kernel. The steering program returns an index into that
//     order, and is attached before a second member listens.
//  3. A process generation gets no client while its weight is 0. A probe reaches it at any weight, but only from this
//     host, and only with packet marks that no program sets by chance. (Weights do not apply to an abstract Unix name.
//     An old process generation keeps its flows of UDP, and without a table of flows all of QUIC, until its drain ends
//     them. New handshakes do not reach it after its stop signal.)
//  4. Until an upgrade is promoted, the launcher sends the old process generation no stop signal, except after
//     "retire", or if the upgrade stops first. After a promotion with "hold", it waits for "retire" or the next
//     upgrade.
//  5. A process generation gets its stop signal only after its accept queues were empty. Connections that are queued
//     for an exited process are forwarded to the one that serves, and never appear more trustworthy than their client.
//  6. The file that is executed is the open descriptor that was hashed. In mode Signal the app executes it through a
//     link, and a new main process counts only once it runs that file. That cannot be seen for a script, and the app
//     could execute another file. Invariants 1 to 3 and 5 do not apply in mode Signal, where the app owns the sockets.
//  7. No input from the app or from a client of the command socket makes the launcher exit.
//  8. Another launcher replaces this one only after it has read the state and accepted it. At that moment no trapped
//     call is half handled, and no child is half reaped.
//  9. Each process generation has its own stored descriptors. Its successor gets copies, so a rollback finds them
//     unchanged.
//  10. A process gets no port, option or file through the launcher that the kernel would have refused it.
//  11. While two launchers are linked, each has a copy of every slot that the other can reach, and only one of them
//     changes slots at a time. Only the taker attaches steering programs. Neither shuts down a slot on which the other
//     one serves. The link ends only with the move or with a container, also at its timeout.
//  12. A launcher signals, restarts and measures only the processes of its own container.
//  13. A launcher with sockets or a process holds a shared lock on the store. The app's launcher starts the app by
//     itself only if nobody holds it, and the twin's never. The part idle means that the container may be restarted
//     without harm, except to forwarded connections that have outlasted the drain time.
//  14. An upgrade that stops first starts its process only when the launcher has no other descendant. A keeper gives
//     its sockets on only after the previous container's launcher has ended. Nothing is restarted in a gap.
//  15. In a gap, new clients wait on a parking slot, and are never forwarded. They leave it at the release, or are
//     reset past the wait limit. Only the pod's own callers reach the new process before that, and only if no relay can
//     be among them. After the release they are handed over to the process, or closed at the end of the drain time.
//  16. A process generation that serves alone is not traced, except briefly at a bind or listen. Its connect and unlink
//     do not reach the launcher, unless the launcher cannot trace at all. It is traced while it answers a remote client
//     whose connection was passed on to it.
//  17. The ports that have only metrics do not return to a process generation that they have left, unless no fresh one
//     can start. One without weight may get the clients of a port that is blocked for the others, in spite of invariant
//     3.
//
// # Locks
//
// One mutex, Launcher.mu, guards the state machine, the process.Table, the listeners.Set and the mode.Mode. A function
// that expects it to be held has a name that ends in Locked. Files are hashed without it, except when mode Signal rolls
// back a program that the launcher starts itself.
//
// The state and the weight of a process generation change only through the transitions of ../process/lifecycle.go. A
// change has no effects of its own: the reactions of reactions.go run when mu is released. All times come from the
// launcher's clock.Clock.
//
// Locks are taken in this order:
//
//  1. Launcher.starting, Launcher.weighting, or the lock of process.Table.Measure
//  2. intercept.Pause, which excludes the handling of trapped calls
//  3. reaper.Pause, which excludes reaping and other tracers
//  4. sdnotify.Socket.Pause, which excludes the handling of a socket's messages
//  5. Launcher.mu
//
// No other lock is held while one of these is taken.
//
// No crash is handled while mu is held. So an action that must wait for the tracer to attach or detach does that
// without mu; see ../process/tracer_wait.go. In a move, the giver also waits without mu for its turn to change the
// slots, and handles a crash before that turn comes; see ../listeners/turns.go. A holder of mu waits for the tracer or
// the other container only in these cases:
//
//   - The release of a gap replaces the app's listeners, and a reexec detaches from the app. Both do that work on the
//     tracer's thread. No process may start or be reaped in the middle of either, so no crash could be handled without
//     mu either. Both hold reaper.Pause, so no function in ptrace.Do can be waiting for mu, and both have a timeout.
//   - The taker waits for the end of a turn that it has granted; see pairing.Pair.grantTurnLocked. It must not steer
//     meanwhile (invariant 11), so it could not take the clients from a crashed process, and a rollback that it
//     reported would not be in force. A turn lasts one round trip, unless the giver freezes between its request and the
//     end of that turn.
//   - A message waits if the link's buffer is full, because the other launcher has been frozen for many messages.
package launcher
