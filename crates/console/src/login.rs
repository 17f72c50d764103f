//! How the console reaches the brokers as its visitor. It has no rights of its own.

use std::net::SocketAddr;

use ringlog_http::route::Route;

use super::Console;
use super::http::Failure;
use super::visitor::Visitor;
use crate::metadata::config::{BrokerConfig, ListenerSecurity};

/// Fails if the brokers would take the console for somebody with other rights than the visitor.
pub(super) fn route(console: &Console, visitor: &Visitor) -> Result<Route, Failure> {
    let (listener, address) =
        listener(console, visitor.caller.image.settings()).ok_or_else(|| {
            Failure::forbidden(
                "This broker has no listener without TLS and authentication. \
             Set ringlog.admin.listener.name to the listener whose users may use the console.",
            )
        })?;
    let route = Route::of(&visitor.caller, listener, address);
    route.map_err(|unfit| {
        Failure::forbidden(unfit.explain(
            "console",
            "ringlog.admin.listener.name",
            "Use the command line.",
        ))
    })
}

/// The listener that protects the admin port, or else the first one without any protection.
pub(super) fn listener<'a>(
    console: &'a Console,
    settings: &BrokerConfig,
) -> Option<(&'a str, SocketAddr)> {
    let is_open = |it: &ListenerSecurity| it.tls.is_none() && it.logins.is_none();
    let named = settings.admin_listener();
    let mut listeners = console.pages.listeners.iter();
    let found = listeners.find(|(name, _)| match named {
        None => settings.security(name).is_none_or(|it| is_open(it)),
        Some(named) => name == named,
    });
    found.map(|(name, address)| (name.as_str(), *address))
}
