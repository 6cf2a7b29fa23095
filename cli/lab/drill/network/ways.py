"""The ways that packets take, as the routes in the routers say."""


class Ways:
    """Of a network that has: topology; ip_json(router, *words), what `ip -j words` says there; neighbour_at(router,
    device), the router or site behind an interface."""

    def routes(self):
        """{router: {site: the neighbour it sends to, "here", "blackhole" or "none"}}"""
        return {router: self.routes_of(router) for router in self.topology.routers}

    def routes_of(self, router):
        """A route for the first half of a site's prefix is a forced one, see breakable.py."""
        whole = {str(s.prefix): s.name for s in self.topology.sites.values()}
        forced = {str(next(s.prefix.subnets())): s.name for s in self.topology.sites.values()}
        table = dict.fromkeys(whole.values(), "none")
        routes = self.ip_json(router, "route", "show")
        for sites in (whole, forced):
            for r in routes:
                site = sites.get(r["dst"])
                if site and "linkdown" not in r.get("flags", []):
                    table[site] = self.neighbour_at(router, r["dev"]) if "dev" in r else r["type"]
                    table[site] = "here" if table[site] == site else table[site]
        return table

    def path(self, a, b, routes=None):
        """routes: those of an earlier routes()."""
        routes, router, path = routes or self.routes(), self.topology.sites[a].router, []
        while True:
            if router in path:
                return path + ["loop"]
            path.append(router)
            following = routes[router][b]
            if following == "here":
                return path
            if following not in routes:
                return path + ["unreachable"]
            router = following
