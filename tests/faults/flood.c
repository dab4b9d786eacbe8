/* HTTP flood generator. Usage: `flood ADDRESS PORT RATE rude|polite`. Runs until killed.
 *
 * "rude" opens a connection per request and never waits for the response; with 1,000 connections pending, it drops the
 * oldest. "polite" pipelines requests on 100 keep-alive connections and reads the responses. Sends at most RATE
 * requests per second and periodically prints the total sent.
 */

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { KEEPALIVE_CONNECTIONS = 100, MAX_PENDING = 1000 };

static struct sockaddr_in target;
static int epoll_fd, open_count, rude;
static long sent;
static int pending[MAX_PENDING]; /* ring buffer of pending connections, starting at `oldest` */
static long oldest;

static double now(void) {
    struct timespec current;
    clock_gettime(CLOCK_MONOTONIC, &current);
    return current.tv_sec + current.tv_nsec / 1e9;
}

static int open_connection(void) {
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    if (fd < 0) return 0;
    if (connect(fd, (struct sockaddr *)&target, sizeof target) < 0 && errno != EINPROGRESS) {
        close(fd);
        return 0;
    }
    struct epoll_event event = {.events = EPOLLOUT | EPOLLIN, .data.fd = fd};
    epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fd, &event);
    open_count++;
    int *slot = &pending[oldest++ % MAX_PENDING];
    if (rude && *slot > 0) {
        close(*slot);
        open_count--;
        sent++;
    }
    *slot = fd;
    return 1;
}

static void close_connection(int fd) {
    for (int i = 0; i < MAX_PENDING; i++)
        if (pending[i] == fd) pending[i] = 0;
    close(fd);
    open_count--;
}

static int send_request(int fd) {
    char request[128];
    int length = snprintf(request, sizeof request,
                          "GET /api/v1/products?q=oak+%ld HTTP/1.1\r\nHost: %s\r\n\r\n", sent, inet_ntoa(target.sin_addr));
    if (send(fd, request, length, MSG_NOSIGNAL) != length) return 0;
    sent++;
    return 1;
}

int main(int argc, char **argv) {
    if (argc != 5) return 2;
    target.sin_family = AF_INET;
    target.sin_port = htons(atoi(argv[2]));
    inet_pton(AF_INET, argv[1], &target.sin_addr);
    double rate = atof(argv[3]), started = now(), last_report = started;
    rude = !strcmp(argv[4], "rude");
    epoll_fd = epoll_create1(0);
    signal(SIGPIPE, SIG_IGN);
    for (;;) {
        double current = now();
        long due = (long)((current - started) * rate);
        if (rude)
            while ((sent + open_count < due || (open_count == MAX_PENDING && sent < due)) && open_connection()) {}
        else
            while (open_count < KEEPALIVE_CONNECTIONS && open_connection()) {}
        struct epoll_event ready[256];
        int ready_count = epoll_wait(epoll_fd, ready, 256, 1);
        for (int i = 0; i < ready_count; i++) {
            int fd = ready[i].data.fd;
            if (ready[i].events & (EPOLLERR | EPOLLHUP)) {
                if (rude) sent++; /* a refused connection still counts as load */
                close_connection(fd);
                continue;
            }
            if (rude) {
                send_request(fd);
                close_connection(fd);
                continue;
            }
            char response[65536];
            if (ready[i].events & EPOLLIN) {
                ssize_t received = read(fd, response, sizeof response);
                if (received == 0 || (received < 0 && errno != EAGAIN)) {
                    close_connection(fd);
                    continue;
                }
            }
            if (ready[i].events & EPOLLOUT && sent < due && !send_request(fd) && errno != EAGAIN) close_connection(fd);
        }
        if (!rude && sent >= due) usleep(500);
        if (current - last_report > 0.2) {
            last_report = current;
            printf("%ld\n", sent);
            fflush(stdout);
        }
    }
}
