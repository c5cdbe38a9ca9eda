/* A server of one thread that keeps its connections. It registers the listener with epoll before bind, and waits in a
 * call with a long timeout, which the kernel continues with restart_syscall: keeps_connections PORT */
#include <arpa/inet.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

/* In the upper half of an event's data, which a wrong layout of the struct would lose. */
#define MARK 0x1122334400000000

static int watch(int set, int fd)
{
	struct epoll_event event = {.events = EPOLLIN, .data.u64 = MARK | fd};
	return epoll_ctl(set, EPOLL_CTL_ADD, fd, &event);
}

/* A request must arrive in one piece. */
static void answer(int connection, const char *version)
{
	char request[4096];
	if (read(connection, request, sizeof request) <= 0)
		close(connection);
	else
		dprintf(connection, "HTTP/1.1 200 OK\r\nContent-Length: %zu\r\n\r\n%s\n", strlen(version) + 1, version);
}

int main(int argc, char **argv)
{
	struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(argc > 1 ? atoi(argv[1]) : 0)};
	const char *version = getenv("VERSION") ? getenv("VERSION") : "v1";
	int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), set = epoll_create1(0);

	inet_pton(AF_INET, "127.0.0.1", &address.sin_addr);
	if (watch(set, listener) != 0 || bind(listener, (struct sockaddr *)&address, sizeof address) != 0 ||
	    listen(listener, 128) != 0)
		return perror("listen"), 1;
	for (;;) {
		struct pollfd events = {.fd = set, .events = POLLIN};
		struct epoll_event event;
		if (poll(&events, 1, 3600 * 1000) < 0) /* it has no signal handler, so no call may fail */
			return perror("poll"), 1;
		if (epoll_wait(set, &event, 1, 0) != 1)
			continue;
		int fd = (int)event.data.u64;
		if (event.data.u64 != (MARK | fd))
			return fputs("an event has other data\n", stderr), 1;
		if (fd != listener)
			answer(fd, version);
		else if ((fd = accept(listener, NULL, NULL)) >= 0)
			watch(set, fd);
	}
}
