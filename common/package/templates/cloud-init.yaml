#cloud-config
# Makes a machine from a generic Debian image a site of a distcloud cluster. Replace TOKEN with the last word that
# distcloud invite prints, and SITE with the site's name. The image needs no identity and no key: the machine makes its
# own, and the token is worthless once it is used.
#
# Unless the image has distcloud, put the package on the same disk as this file: the one with the label cidata.
write_files:
  - path: /run/distcloud-token
    permissions: "0600"
    content: TOKEN
runcmd:
  - |
    set -e
    if ! command -v distcloud; then
      mkdir /run/distcloud-disk
      mount -o ro "$(blkid -L cidata || blkid -L CIDATA)" /run/distcloud-disk
      install() { DEBIAN_FRONTEND=noninteractive apt-get -qy --no-install-recommends install /run/distcloud-disk/distcloud*.deb; }
      install || { apt-get -q update && install; }
      umount /run/distcloud-disk
    fi
    distcloud --timeout 120s join --site SITE - </run/distcloud-token
    rm /run/distcloud-token
