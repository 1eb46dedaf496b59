# A stand-in for Proxmox's PVE::Storage, of which the plugin uses only the API version.
package PVE::Storage;

use strict;
use warnings;

sub APIVER { return 15 }

1;
