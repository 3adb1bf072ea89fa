// The least that a durable broker must do for rawload: receive Produce requests, write them durably, and then answer. Its CPU time is the floor of a row.
//
//   floor PORT FILE WRITES_PER_SECOND
//
// Bytes go from the sockets straight into the write buffer, each piece behind its connection and length. Nothing is checked, indexed or uploaded.
// Between two paced writes it receives each request at once, as an event loop does.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

enum { FILE_BYTES = 1 << 30, BUFFER_BYTES = 8 << 20, BLOCK = 4096, HEAD = 96, SOCKETS = 4096, TOPICS_AT = 22, PARTITION_ANSWER = 30, SECOND = 1000000000 };

static struct connection { unsigned char head[HEAD], *answers; size_t received, answered, capacity; } connections[SOCKETS];
static int poller, listener, waiting[SOCKETS], waiting_count;
static unsigned char *buffer;
static size_t used;

static long must(long result, const char *what) { if (result < 0) err(1, "%s", what); return result; }
static size_t read32(const unsigned char *at) { return (size_t)at[0] << 24 | at[1] << 16 | at[2] << 8 | at[3]; }
static long now(void) { struct timespec t; clock_gettime(CLOCK_MONOTONIC, &t); return t.tv_sec * SECOND + t.tv_nsec; }
static void watch(int fd) { must(epoll_ctl(poller, EPOLL_CTL_ADD, fd, &(struct epoll_event){EPOLLIN, {.fd = fd}}), "epoll_ctl"); }

// A Produce (version 7, one topic, no client id) gets its topic back, and zeros for each partition. Any other request gets its correlation id alone.
static void queue_answer(int fd, struct connection *c) {
  int is_produce = read32(c->head + 4) == 7;
  size_t echoed = is_produce ? 10 + (read32(c->head + TOPICS_AT + 2) & 0xffff) : 0;
  if (TOPICS_AT + echoed > HEAD) errx(1, "the name of the topic is too long");
  size_t size = is_produce ? 12 + echoed + PARTITION_ANSWER * read32(c->head + TOPICS_AT + echoed - 4) : 8;
  if (c->answered + size > c->capacity && !(c->answers = realloc(c->answers, c->capacity = 2 * (c->answered + size)))) err(1, "realloc");
  if (c->answered == 0) waiting[waiting_count++] = fd;
  unsigned char *answer = memset(c->answers + c->answered, 0, size);
  memcpy(answer, &(uint32_t){htonl(size - 4)}, 4);
  memcpy(answer + 4, c->head + 8, 4);
  memcpy(answer + 8, c->head + TOPICS_AT, echoed);
  c->answered += size;
}

static void receive(int fd) {
  struct connection *c = &connections[fd];
  unsigned char *at = buffer + used + 8;
  ssize_t count = recv(fd, at, BUFFER_BYTES - used - 8, 0);
  if (count <= 0) { c->received = c->answered = 0; close(fd); return; }
  memcpy(at - 8, (int[]){fd, count}, 8);
  used += 8 + count;
  for (size_t left = count, step; left > 0; left -= step, at += step) {
    step = MIN(left, (c->received < 4 ? 4 : 4 + read32(c->head)) - c->received);
    if (c->received < HEAD) memcpy(c->head + c->received, at, MIN(step, HEAD - c->received));
    c->received += step;
    if (c->received == 4 + read32(c->head)) { queue_answer(fd, c); c->received = 0; }
  }
}

static int has_room(void) { return used + BLOCK < BUFFER_BYTES; }

static void poll_sockets(const struct timespec *timeout) {
  static struct epoll_event events[SOCKETS];
  for (int i = 0, count = epoll_pwait2(poller, events, SOCKETS, timeout, NULL); i < count && has_room(); i++) {
    if (events[i].data.fd != listener) { receive(events[i].data.fd); continue; }
    int fd = must(accept(listener, NULL, NULL), "accept");
    if (fd >= SOCKETS) errx(1, "too many connections");
    watch(fd);
  }
}

static void write_durably(int file, size_t size, off_t position) {
  if (must(pwrite(file, buffer, size, position), "write") != (long)size) errx(1, "a write was short");
}

int main(int argc, char **argv) {
  if (argc < 4) errx(2, "usage: floor PORT FILE WRITES_PER_SECOND");
  long gap = SECOND / atoi(argv[3]), due = 0;
  if (!(buffer = aligned_alloc(2 << 20, BUFFER_BYTES))) err(1, "aligned_alloc");
  madvise(buffer, BUFFER_BYTES, MADV_HUGEPAGE);
  memset(buffer, 1, BUFFER_BYTES);
  int file = must(open(argv[2], O_WRONLY | O_CREAT | O_DIRECT | O_DSYNC, 0600), argv[2]);
  for (off_t end = lseek(file, 0, SEEK_END); end < FILE_BYTES; end += BUFFER_BYTES) write_durably(file, BUFFER_BYTES, end);
  poller = must(epoll_create1(0), "epoll_create1");
  listener = must(socket(AF_INET, SOCK_STREAM, 0), "socket");
  setsockopt(listener, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(atoi(argv[1])), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  must(bind(listener, (struct sockaddr *)&address, sizeof address), "bind");
  must(listen(listener, SOCKETS), "listen");
  watch(listener);
  dprintf(1, "listening %s\n", argv[1]);
  for (off_t position = 0;; used = waiting_count = 0) {
    for (long left; has_room() && (left = due - now()) > 0;) poll_sockets(&(struct timespec){0, left});
    while (waiting_count == 0 && has_room()) poll_sockets(NULL);
    due = now() + gap;
    size_t size = roundup(used, BLOCK);
    if (position + size > FILE_BYTES) position = 0;
    write_durably(file, size, position);
    position += size;
    for (int i = 0; i < waiting_count; i++) {
      struct connection *c = &connections[waiting[i]];
      if (c->answered > 0) send(waiting[i], c->answers, c->answered, MSG_NOSIGNAL);
      c->answered = 0;
    }
  }
}
