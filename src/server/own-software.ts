/** The software name (KIP-511) of the HTTP API and the command line. They see the real leaders, and all of their requests are forwarded. */
export const ownSoftware = 'bayou'
