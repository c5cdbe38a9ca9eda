// A server that makes one kind of call through io_uring: ./server listen|accept|fsync PORT. It answers VERSION.
// `listen` needs Linux 6.11.
#include <arpa/inet.h>
#include <fcntl.h>
#include <linux/io_uring.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { LISTEN = 57, BACKLOG = 64 }; // IORING_OP_LISTEN, which older headers lack

static void *ring_part(int ring, off_t which, size_t size) {
    void *at = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, ring, which);
    return at == MAP_FAILED ? NULL : at;
}

// Each call leaves its ring open.
static int by_ring(int opcode, int fd, int length) {
    struct io_uring_params made = {0};
    int ring = syscall(SYS_io_uring_setup, 1, &made);
    if (ring < 0) return -1;
    uint8_t *submitted = ring_part(ring, IORING_OFF_SQ_RING, made.sq_off.array + sizeof(uint32_t));
    uint8_t *completed = ring_part(ring, IORING_OFF_CQ_RING, made.cq_off.cqes + made.cq_entries * sizeof(struct io_uring_cqe));
    struct io_uring_sqe *entry = ring_part(ring, IORING_OFF_SQES, sizeof *entry);
    if (!submitted || !completed || !entry) return -1;
    *entry = (struct io_uring_sqe){.opcode = opcode, .fd = fd, .len = length};
    __atomic_store_n((uint32_t *)(submitted + made.sq_off.tail), 1, __ATOMIC_RELEASE);
    if (syscall(SYS_io_uring_enter, ring, 1, 1, IORING_ENTER_GETEVENTS, NULL, 0) < 0) return -1;
    return ((struct io_uring_cqe *)(completed + made.cq_off.cqes))->res;
}

int main(int argc, char **argv) {
    int listener = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(atoi(argv[argc - 1])), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    if (bind(listener, (struct sockaddr *)&at, sizeof at)) return 1;
    if (strcmp(argv[1], "listen") ? listen(listener, BACKLOG) : by_ring(LISTEN, listener, BACKLOG)) return 1;
    if (!strcmp(argv[1], "fsync") && by_ring(IORING_OP_FSYNC, open(argv[0], O_RDONLY), 0)) return 1;
    const char *version = getenv("VERSION") ? getenv("VERSION") : "v1";
    for (char request[4096];;) {
        int client = strcmp(argv[1], "accept") ? accept(listener, NULL, NULL) : by_ring(IORING_OP_ACCEPT, listener, 0);
        if (client < 0 || read(client, request, sizeof request) < 0) continue;
        dprintf(client, "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n%s\n", version);
        close(client);
    }
}
