//! DescribeAcls (key 29), versions 1 to 3.
//!
//! - Returns the ACLs that a filter selects, by resource. Pattern type 2 asks for all ACLs that apply to a name (KIP-290).
//! - Without `authorizer.class.name`, the answer is SECURITY_DISABLED. Tools and web consoles know it, and hide their pages
//!   for access control.

use std::rc::Rc;

use crate::node::answers::acls;
use crate::protocol::messages::DescribeAclsRequest;
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: DescribeAclsRequest<'_> = request.decode()?;
    let image = shard.image();
    let response = acls::response(&image, &request.access, &asked);
    let response = response.map_err(|why| Response::close(why.to_string()))?;
    Ok(Response::encode(&request.header, &response))
}
