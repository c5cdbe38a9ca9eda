// Package launcher is PID 1 of an app's container. It owns the app's listening sockets,
// runs process generations of the app, and steers new connections among them.
//
// # One hot upgrade
//
// In mode Transparent, the usual one:
//
//  1. server.go: answer decodes the command "start" and calls Do (commands.go), which calls begins.
//  2. start_new.go: startNew verifies the file and checks the memory. try records the upgrade and starts
//     the process: next (mode.go), launch (launcher.go), start (host.go), spawn (spawn.go).
//  3. The new process calls bind and listen. The kernel stops both calls, and notify.go answers them. For
//     bind, takeover.go replaces the app's socket by one of the launcher's, which sockets.go provides. For
//     listen, sockets.go makes that socket listen. The new process still has weight 0: only probes reach it.
//  4. The flip is the command "weight" with 100. setWeight (commands.go) calls steer (sockets.go), and that
//     calls steer of each address (group.go). For TCP, streams.go compiles the weights into a program, and
//     Attach (package steer) gives it to the kernel.
//  5. The command "promote" ends the old process: promote and endOld (commands.go), drain (drain.go). The
//     command "rollback" calls takeBack (commands.go), which steers back to the old process.
//
// # Files
//
// By topic, without .go:
//
//	Commands             server, turned_away, commands, status, measure, accepted
//	Start, options       run, config, in_pod, selftest, steertrial
//	Command supervise    supervise, fork
//	One upgrade          upgrade, upgrades, start_new, headroom, shortage, trial, memory
//	Old process ends     drain, clients, silence, recede
//	Process generations  launcher, generation, mode, host, store, locate, replaceword, replacefolder
//	Start of a process   spawn, childhood, first_thread, environment, ignored, privileges, naming, turns
//	Exit and restart     ended, on_exit, backoff, core_dump, remains, finishing, background, process_one, deserted
//	Signals to the app   signals, survived, reopen
//	Trapped calls        notify, takeover, courier, copied, acceptconn, unlink, unseen, untrapped
//	Calls to itself      connect, own_servers, locals
//	Launcher's sockets   sockets, group, lending, slot_index, descriptors, let_go
//	Addresses            binder, late_options, picked, own_names, random_names, overlap, neighbour
//	Weights              transport, streams, datagrams, client_sockets, client_connects, paths, path_mode, abstract, resteer
//	Closed by the app    look_closed, look_hangups, replaced, stand_in, port_trial
//	Queued connections   look_queues, look_listeners, orphans, splice
//	Files of the app     pid_files, find_pid_files, ready_files, lost_paths
//	Mode Activation      activation, listen, noticesocket, noticed, fdstore, reloading, watchdog
//	Mode Signal          signal_mode, signal_upgrade, handover, self_started, self_ended, revive, program_link, pidhandle
//	Command reexec       reexec, inherit, state, state_*
//	Launcher's process   manager, log, unwritten, threads, frugal, look_rest
//
// # Invariants
//
//  1. Every listening socket that an app serves on is the launcher's own (a slot); an app borrows a
//     copy. A slot is not closed before everything is told to end, so what the kernel queued on it is not
//     reset, and nobody is refused while the app is restarted. It is shut down where the app crashed
//     again and waits long to be restarted. It is closed where the app, which lives on, closed its
//     listener. A Unix socket without a path and without queued connections is closed, and
//     so is one on an address that only processes had which are gone. Once everything is told to end, the
//     launcher's copies are closed: the app alone says how long it is served.
//  2. The kernel's order of the sockets in a reuseport group is the order of group.order. The program
//     attached to the group returns an index into it, and is attached before a second member listens.
//  3. A process generation gets no user's connection before its weight is above 0. A probe reaches it at
//     any weight, from this host only, and is one on purpose only: by marks in its packets that no program
//     sets by chance, whatever its source port. (An abstract Unix name is shared: no weight divides it.)
//  4. Until an upgrade is promoted the old process generation is alive and unsignalled.
//  5. A process is told to stop only after its accept queue ran empty; connections that are queued on a
//     slot whose process is gone are accepted here and passed on to the process that serves. That process must
//     not trust such a connection more than the client's own.
//  6. The file that is exec'd is the descriptor that was hashed. In mode signal the app itself executes
//     it, by a link of the launcher's that leads to that descriptor; a main process counts only once it
//     is seen to execute that very file. What cannot be seen (a script's, or another word's file) is
//     what the link leads to, and the app, which runs as the launcher's user, could execute another.
//     Invariants 1 to 3 and 5 are of sockets that the launcher owns: in mode signal they are the app's.
//  7. Nothing a peer on the socket, or the app, says makes the launcher exit.
//  8. Another launcher takes this one's place (reexec) only after it read the state and said that it
//     can. At that moment no trapped call is half carried out and no child half reaped; what comes then
//     waits in the kernel for the new one.
//  9. What a process generation has the launcher keep is its own: its successor gets copies, so a
//     version that is taken back leaves the old one's as it was.
//  10. The launcher's rights are nobody else's: a process gets no port, option or file by it that the kernel
//     would have refused it.
package launcher
