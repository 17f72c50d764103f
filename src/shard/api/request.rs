//! A decoded request header, with the client and the connection it came from.

use std::rc::Rc;

use bytes::Bytes;

use crate::access::Access;
use crate::audit::Actor;
use crate::protocol::{ApiKey, LossyStrings};
use crate::shard::hub::creation::Creator;
use crate::shard::peers::peer::{Introduced, Peer};
use crate::shard::peers::pressure::Held;
use crate::telemetry::{Client, InstanceId};

pub struct Request {
    pub header: Header,
    pub frame: Bytes,
    /// The position of the body in the frame.
    pub body_at: usize,
    /// Replacements for strings in the body that are not UTF-8.
    pub lossy: LossyStrings,
    /// The client that sent it.
    pub peer: Rc<Peer>,
    /// The client's permissions.
    pub access: Access,
    /// The counted memory of the request. A request that may wait for a long time drops this together with the frame.
    pub held: Held,
}

/// A request's header. It stays in memory after the frame is freed.
#[derive(Clone, Debug)]
pub struct Header {
    pub api: ApiKey,
    pub api_version: i16,
    pub correlation_id: i32,
    /// The client's name (`client.id`).
    pub client_id: Option<Rc<str>>,
}

impl Request {
    /// The client as the audit log names it.
    pub(crate) fn actor(&self) -> Actor {
        Actor {
            client_id: self.header.client_id.as_deref().map(str::to_owned),
            ..self.peer.actor()
        }
    }

    /// The client as the creator of topics that this request needs.
    pub(crate) fn creator(&self) -> Creator {
        Creator {
            api: self.header.api,
            actor: self.actor(),
            address: self.peer.address(),
            access: self.access.clone(),
        }
    }

    /// The client as telemetry subscriptions see it. Its connection belongs to this instance from now on.
    pub fn telemetry_client(&self, instance: InstanceId) -> Client {
        self.peer.telemetry.set(Some(instance));
        let introduced = self.peer.client.get();
        let text = |of: fn(&Introduced) -> &String| match introduced.map(of) {
            Some(text) if !text.is_empty() => text.clone(),
            _ => "unknown".to_owned(),
        };
        Client {
            instance,
            id: self.header.client_id.as_deref().map(str::to_owned),
            software_name: text(|it| &it.software_name),
            software_version: text(|it| &it.software_version),
            address: self.peer.host.clone(),
            port: self.peer.source_port,
        }
    }

    /// A part of the frame, without a copy. It keeps the whole frame in memory.
    pub fn slice(&self, part: &[u8]) -> Bytes {
        if part.is_empty() {
            Bytes::new()
        } else {
            self.frame.slice_ref(part)
        }
    }
}
