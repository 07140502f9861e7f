// Preloaded into Chromium, which aborts all requests with ERR_NETWORK_CHANGED whenever netlink reports a change of any
// interface. Other tests add and remove interfaces meanwhile. Without netlink, Chromium assumes a stable network.

#include <errno.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

int socket(int domain, int type, int protocol) {
    if (domain == AF_NETLINK) {
        errno = EAFNOSUPPORT;
        return -1;
    }
    return (int)syscall(SYS_socket, domain, type, protocol);
}
