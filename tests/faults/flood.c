/* Floods a node with questions from a machine of its own: `flood ADDRESS PORT RATE rude|polite`, until it is ended.

   "rude" opens a connection for each question and waits for no answer; a call that is not taken is given up when 1,000
   others wait. "polite" keeps 100 connections, asks on them
   without waiting, and reads what comes. Never sends more than RATE a second; says on each line how many it has sent. */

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

enum { KEPT = 100, MOST = 1000 };

static struct sockaddr_in node;
static int events, held, rude;
static long sent;
static int calls[MOST]; /* that have not been taken yet, the oldest at `oldest` */
static long oldest;

static double now(void) {
    struct timespec at;
    clock_gettime(CLOCK_MONOTONIC, &at);
    return at.tv_sec + at.tv_nsec / 1e9;
}

static int begin(void) {
    int one = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    if (one < 0) return 0;
    if (connect(one, (struct sockaddr *)&node, sizeof node) < 0 && errno != EINPROGRESS) {
        close(one);
        return 0;
    }
    struct epoll_event wanted = {.events = EPOLLOUT | EPOLLIN, .data.fd = one};
    epoll_ctl(events, EPOLL_CTL_ADD, one, &wanted);
    held++;
    int *place = &calls[oldest++ % MOST];
    if (rude && *place > 0) {
        close(*place);
        held--;
        sent++;
    }
    *place = one;
    return 1;
}

static void end(int one) {
    for (int i = 0; i < MOST; i++)
        if (calls[i] == one) calls[i] = 0;
    close(one);
    held--;
}

static int ask(int one) {
    char question[128];
    int length = snprintf(question, sizeof question,
                          "GET /api/v1/products?q=oak+%ld HTTP/1.1\r\nHost: %s\r\n\r\n", sent, inet_ntoa(node.sin_addr));
    if (send(one, question, length, MSG_NOSIGNAL) != length) return 0;
    sent++;
    return 1;
}

int main(int count, char **words) {
    if (count != 5) return 2;
    node.sin_family = AF_INET;
    node.sin_port = htons(atoi(words[2]));
    inet_pton(AF_INET, words[1], &node.sin_addr);
    double rate = atof(words[3]), began = now(), said = began;
    rude = !strcmp(words[4], "rude");
    events = epoll_create1(0);
    signal(SIGPIPE, SIG_IGN);
    for (;;) {
        double at = now();
        long due = (long)((at - began) * rate);
        if (rude)
            while ((sent + held < due || (held == MOST && sent < due)) && begin()) {}
        else
            while (held < KEPT && begin()) {}
        struct epoll_event found[256];
        int many = epoll_wait(events, found, 256, 1);
        for (int i = 0; i < many; i++) {
            int one = found[i].data.fd;
            if (found[i].events & (EPOLLERR | EPOLLHUP)) {
                if (rude) sent++; /* it was refused, which is an attack as well */
                end(one);
                continue;
            }
            if (rude) {
                ask(one);
                end(one);
                continue;
            }
            char answer[65536];
            if (found[i].events & EPOLLIN) {
                ssize_t got = read(one, answer, sizeof answer);
                if (got == 0 || (got < 0 && errno != EAGAIN)) {
                    end(one);
                    continue;
                }
            }
            if (found[i].events & EPOLLOUT && sent < due && !ask(one) && errno != EAGAIN) end(one);
        }
        if (!rude && sent >= due) usleep(500);
        if (at - said > 0.2) {
            said = at;
            printf("%ld\n", sent);
            fflush(stdout);
        }
    }
}
