//! Makes the kernel drop a connection whose sent data stays unacknowledged.

use std::{io, os::fd::AsFd, time::Duration};

#[cfg(target_os = "linux")]
pub(super) fn set(socket: &impl AsFd, timeout: Duration) -> io::Result<()> {
    let milliseconds = u32::try_from(timeout.as_millis()).map_err(io::Error::other)?;
    Ok(rustix::net::sockopt::set_tcp_user_timeout(socket, milliseconds)?)
}

#[cfg(target_os = "macos")]
#[expect(unsafe_code, reason = "sets a socket option that rustix does not wrap")]
pub(super) fn set(socket: &impl AsFd, timeout: Duration) -> io::Result<()> {
    use std::os::fd::AsRawFd as _;

    /// From `netinet/tcp.h`: for how many seconds data is retransmitted.
    const TCP_RXT_CONNDROPTIME: libc::c_int = 0x80;

    let seconds = libc::c_int::try_from(timeout.as_secs()).map_err(io::Error::other)?;
    // SAFETY: the descriptor is open, and the pointer and the length describe `seconds`.
    let code = unsafe {
        libc::setsockopt(
            socket.as_fd().as_raw_fd(),
            libc::IPPROTO_TCP,
            TCP_RXT_CONNDROPTIME,
            (&raw const seconds).cast(),
            libc::c_int::BITS / 8,
        )
    };
    if code == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

#[cfg(not(any(target_os = "linux", target_os = "macos")))]
pub(super) fn set(_socket: &impl AsFd, _timeout: Duration) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn the_kernel_accepts_the_timeout() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        set(&socket, Duration::from_secs(10)).unwrap();
        #[cfg(target_os = "linux")]
        assert_eq!(rustix::net::sockopt::tcp_user_timeout(&socket), Ok(10_000));
    }
}
